package journal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"leeward/steering"
	"leeward/zones"
)

// Load returns the last saved version of a zone, with its history, steered for the network.
//
// If nothing is saved, it returns fs.ErrNotExist. If the end of the file is broken, it returns the last good version
// and an error. After any other error, nothing in the file is usable, and the next Save replaces it.
func (d Directory) Load(origin zones.Name, network *steering.Network) (*zones.Zone, error) {
	f, err := d.open(origin)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	z, err := load(f, origin.Lower(), network)
	if err != nil {
		return z, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return z, nil
}

func (d Directory) open(origin zones.Name) (*os.File, error) {
	if d == "" {
		return nil, fs.ErrNotExist
	}

	f, err := os.Open(d.path(origin))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fs.ErrNotExist
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the saved zone: %w", err)
	}
	return f, nil
}

// load reads a saved zone.
func load(from io.Reader, origin zones.Name, network *steering.Network) (*zones.Zone, error) {
	l := loader{reader: newReader(from), origin: origin}
	assembly := zones.Assemble(l.origin).TolerateAliases() // the zone may be from a primary
	history, at, err := l.readVersion(assembly.Put)
	if err != nil {
		return nil, err
	}

	z, err := assembly.Zone(network)
	if err != nil {
		return nil, err
	}
	if z.Digest() != at.digest || z.Serial() != at.serial {
		return nil, fmt.Errorf("%w: its records do not match their digest", errBroken)
	}

	steps, last, lost := l.readChanges(at)
	z, err = z.WithHistory(history).Replay(steps)
	if err != nil {
		return nil, err
	}
	if z.Digest() != last.digest || z.Serial() != last.serial {
		return nil, fmt.Errorf("%w: its changes do not match their digest", errBroken)
	}
	return z.WithNote(last.note), last.lossAfter(lost)
}

// lossAfter wraps lost in an error which says that the versions after v are lost. It returns nil if lost is nil.
func (v versionInfo) lossAfter(lost error) error {
	if lost == nil {
		return nil
	}
	return fmt.Errorf("versions after serial %d are lost: %w", v.serial, lost)
}

// Recall describes the last saved version without reading its records. It is much faster than Load. It returns the same
// errors as Load, but does not detect invalid records.
func (d Directory) Recall(origin zones.Name) (zones.Memory, error) {
	f, err := d.open(origin)
	if err != nil {
		return zones.Memory{}, err
	}
	defer f.Close()

	m, err := recall(f, origin.Lower())
	if err != nil {
		return m, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return m, nil
}

// recall reads a saved zone without its records.
func recall(from io.Reader, origin zones.Name) (zones.Memory, error) {
	l := loader{reader: newReader(from), origin: origin}
	history, at, err := l.readVersion(nil)
	if err != nil {
		return zones.Memory{}, err
	}

	steps, last, lost := l.readChanges(at)
	m := zones.Memory{Serial: last.serial, Digest: last.digest, Note: last.note, History: append(history, steps...)}
	return m, last.lossAfter(lost)
}

// loader reads one file.
type loader struct {
	*reader
	origin zones.Name
}

// readVersion reads the history, and then the full version that follows in the file. It passes each record of that
// version to put(), which may be nil.
func (l *loader) readVersion(put func(zones.Record) error) (history []*zones.Change, at versionInfo, err error) {
	e, err := l.next()
	if err != nil {
		return nil, at, brokenBy(err)
	}
	if origin, err := e.origin(); e.kind != kindOrigin || err != nil || origin != l.origin {
		return nil, at, fmt.Errorf("%w: it belongs to another zone", errBroken)
	}

	for {
		e, err := l.next()
		if err != nil {
			return nil, at, brokenBy(err)
		}

		d := decoder{rest: e.content}
		switch e.kind {
		case kindHistory:
			c := d.change()
			if err := errors.Join(d.finalError(), c.Check(l.origin)); err != nil {
				return nil, at, err
			}
			history = append(history, c)
		case kindRecords:
			for put != nil && len(d.rest) > 0 && !d.invalid {
				if err := put(d.record()); err != nil || d.invalid {
					return nil, at, errors.Join(errBroken, err)
				}
			}
		case kindVersion:
			at = d.versionInfo()
			return history, at, d.finalError()
		default:
			return nil, at, errBroken
		}
	}
}

// readChanges reads the changes after the version, up to the first broken one. It returns the version after
// the last change.
func (l *loader) readChanges(from versionInfo) (steps []*zones.Change, at versionInfo, lost error) {
	at = from
	for {
		e, err := l.next()
		if err == io.EOF {
			return steps, at, nil
		}
		if err != nil {
			return steps, at, err
		}

		d := decoder{rest: e.content}
		next := at
		var c *zones.Change
		switch e.kind {
		case kindChange:
			c = d.change()
			next = d.versionInfo()
		case kindVersion:
			next = d.versionInfo()
		default:
			return steps, at, errBroken
		}

		if d.finalError() != nil || !leadsTo(at, c, next) || c != nil && c.Check(l.origin) != nil {
			return steps, at, errBroken
		}
		if at = next; c != nil {
			steps = append(steps, c)
		}
	}
}

// leadsTo reports whether a change leads from one version to another. Without a change, both versions must have the
// same records and serial.
func leadsTo(from versionInfo, c *zones.Change, to versionInfo) bool {
	if c == nil {
		return from.serial == to.serial && from.digest == to.digest
	}
	return c.From() == from.serial && c.To() == to.serial && from.digest.After(c) == to.digest
}
