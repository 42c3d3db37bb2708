// Package baseline gets the program and the source of the last release from the Git checkout that contains the current
// directory.
package baseline

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Program returns the path of the release's program. The first call on a host builds it.
func Program(ctx context.Context) (string, error) {
	root, commit, err := find(ctx)
	if err != nil {
		return "", err
	}
	return output(ctx, filepath.Join(root, ".ci", "cached"), "program", commit)
}

// Unpack writes the release's source into a new directory, whose path must be absolute.
func Unpack(ctx context.Context, dir string) error {
	root, commit, err := find(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	archive := filepath.Join(dir, "source.tar")
	if _, err := output(ctx, "git", "-C", root, "archive", "--output", archive, commit); err != nil {
		return err
	}
	_, err = output(ctx, "tar", "-xf", archive, "-C", dir)
	return err
}

// find returns the top directory of the checkout, and the commit of the last release.
func find(ctx context.Context) (root, commit string, err error) {
	root, err = output(ctx, "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return "", "", err
	}
	file := filepath.Join(root, "cmd/leeward/testdata/released/commits")
	text, err := os.ReadFile(file)
	if err != nil {
		return "", "", err
	}

	words := strings.Fields(string(text))
	if len(words) == 0 {
		return "", "", fmt.Errorf("%s lists no release", file)
	}
	return root, words[len(words)-1], nil
}

func output(ctx context.Context, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = &stderr

	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), nil
}
