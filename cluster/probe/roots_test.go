package probe

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

func TestRootsFollowTheirFiles(t *testing.T) {
	if runtime.GOOS == "darwin" {
		t.Skip("macOS verifies certificates itself")
	}
	bundle, directory := filepath.Join(t.TempDir(), "bundle"), t.TempDir()
	t.Setenv("SSL_CERT_FILE", bundle)
	t.Setenv("SSL_CERT_DIR", directory)

	// install writes a new root into a file, and returns a pool with only that root.
	install := func(path string) *x509.CertPool {
		root, pool := newCertificate(t, time.Now(), time.Now())
		text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate[0]})
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return pool
	}

	synctest.Test(t, func(t *testing.T) {
		var c rootCache
		want := install(bundle)
		first := c.current(rootsKeptCalm)
		if !first.Equal(want) {
			t.Error("the bundle is not read")
		}

		time.Sleep(rootsKeptCalm)
		if c.current(rootsKeptCalm) != first {
			t.Error("files are read again without a change")
		}

		if err := os.Remove(bundle); err != nil {
			t.Fatal(err)
		}
		time.Sleep(rootsKeptInDoubt)
		if c.current(rootsKeptInDoubt) != first {
			t.Error("the roots are lost in the middle of an update")
		}

		want = install(filepath.Join(directory, "new.pem"))
		time.Sleep(rootsKeptInDoubt)
		if c.current(rootsKeptCalm) != first {
			t.Error("each probe looks at the files")
		}
		if !c.current(rootsKeptInDoubt).Equal(want) {
			t.Error("the change is not noticed")
		}
	})
}
