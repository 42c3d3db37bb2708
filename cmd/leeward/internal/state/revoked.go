package state

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// revokedFile has the hashes of the revoked tokens, one a line. A restore leaves it in place.
const revokedFile = "revoked.log"

// AddRevoked stores the hashes of tokens that were revoked.
func (d Directory) AddRevoked(sums [][sha256.Size]byte) error {
	file, err := os.OpenFile(filepath.Join(string(d), revokedFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}

	var text []byte
	for _, sum := range sums {
		text = fmt.Appendf(text, "\n%x", sum) // a crash may have cut the last line short
	}
	_, err = file.Write(text)
	return errors.Join(err, file.Sync(), file.Close())
}

// Revoked returns the hashes of all tokens whose revocation this node has seen.
func (d Directory) Revoked() (sums [][sha256.Size]byte, err error) {
	text, err := os.ReadFile(filepath.Join(string(d), revokedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	for line := range strings.FieldsSeq(string(text)) {
		if sum, _ := hex.DecodeString(line); len(sum) == sha256.Size {
			sums = append(sums, [sha256.Size]byte(sum))
		}
	}
	return sums, err
}
