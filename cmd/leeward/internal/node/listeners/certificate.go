package listeners

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"leeward/cmd/leeward/internal/admin"
	"leeward/cmd/leeward/internal/api"
	"leeward/cmd/leeward/internal/config"
	"leeward/cmd/leeward/internal/state"
	"leeward/internal/trouble"
	"leeward/internal/util"
)

// Certificate is the certificate for DNS over TLS. A nil Certificate means that the node needs none.
type Certificate struct {
	files *admin.Identity // nil: own is in use
	own   tls.Certificate
	fault error // why the node has another certificate than it should
}

// CertificateFiles loads the files of dns.tls. It returns nil if none are set.
func CertificateFiles(cfg *config.Config, log *slog.Logger) (*admin.Identity, error) {
	t := cfg.DNS.TLS
	if t.Certificate == "" {
		return nil, nil
	}
	return admin.LoadIdentity(admin.TLSFiles{Certificate: t.Certificate, Key: t.Key, Group: "dns.tls"}, log)
}

// LoadCertificate returns the certificate of dns.tls, or else the node's own. If it returns an error, the result is the
// node's own, with which it can still serve resolvers.
func LoadCertificate(cfg *config.Config, log *slog.Logger) (*Certificate, error) {
	if len(cfg.DNS.TLS.Listen) == 0 {
		return nil, nil
	}

	c := &Certificate{}
	files, err := CertificateFiles(cfg, log)
	if c.files = files; files == nil {
		c.own, c.fault = ownCertificate(cfg)
	}
	if err != nil {
		c.fault = fmt.Errorf("the node uses its own certificate: %w", err)
	}
	return c, err
}

// ownFile has the key and the certificate that a node has made, in its state directory.
const ownFile = "tls.pem"

// ownCertificate returns the node's own certificate, and makes it if there is none. If it returns an error, the
// certificate lasts only until the process ends. A file that cannot be read stays, as secondaries may have its pin.
func ownCertificate(cfg *config.Config) (tls.Certificate, error) {
	dir, made := cfg.State.Directory, selfSigned(cfg.Node.Name)
	pair, _ := tls.X509KeyPair(made, made)
	if dir == "" {
		return pair, nil
	}

	file := filepath.Join(dir, ownFile)
	saved, err := config.LoadPair(file, file)
	if err == nil {
		return saved, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		if err = state.Directory(dir).Make(); err == nil {
			err = errors.Join(util.WriteFile(file, made), util.Sync(dir))
		}
	}
	if err != nil {
		err = fmt.Errorf("the node's key changes at each start: %s: %w", file, util.WithoutPath(err))
	}
	return pair, err
}

// selfSigned returns a new key, and a certificate for it that never expires (RFC 5280 4.1.2.5), in PEM.
func selfSigned(name string) []byte {
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-24 * time.Hour),
		NotAfter:  time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	}

	// None of these fails with this curve and template.
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	certificate, _ := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)

	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	return append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
}

// Current returns the certificate in use.
func (c *Certificate) Current() *tls.Certificate {
	if c.files != nil {
		return c.files.Current()
	}
	return &c.own
}

// Problems reports a certificate that needs an operator, and notes the pin, which secondaries may need.
func (c *Certificate) Problems(f *api.Findings, now time.Time) {
	if c == nil {
		return
	}

	if c.fault != nil {
		f.Add(trouble.ListenerClosed, "dns.tls", "dns.tls: %v", c.fault).Do("correct it, then run leeward upgrade")
	}
	if c.files == nil {
		f.Add(trouble.Pin, trouble.ThisNode, "dns.tls: the node's own key has the pin %s", config.Pin(c.own.Leaf))
	} else if problem := c.files.Problem(now); problem != "" {
		f.Add(trouble.OwnCertificate, "dns.tls", "%s", problem)
	}
}
