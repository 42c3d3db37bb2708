package main

import (
	"os"
	"strings"
	"testing"
)

// TestKubernetesManifest checks that the manifest names this release, and opens the port of its metrics.
// kubernetes.txtar runs its processes.
func TestKubernetesManifest(t *testing.T) {
	manifest, err := os.ReadFile(examplesDir + "/kubernetes/kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{
		"/leeward:" + version + " ",
		`listen: "0.0.0.0:9353"`,
		"{name: metrics, containerPort: 9353}",
		"{name: metrics, port: 9353}",
	} {
		if !strings.Contains(string(manifest), want) {
			t.Errorf("kubernetes.yaml lacks %s", want)
		}
	}
}
