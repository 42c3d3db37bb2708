package zones

import (
	"fmt"
	"time"
)

// SerialPolicy decides which serial to serve when an edit does not increase it.
type SerialPolicy uint8

// The policies.
const (
	Keep      SerialPolicy = iota // the serial in the file
	Increment                     // one more than the serial in service
	UnixTime                      // the seconds since 1970; like Increment if that is not a higher serial
)

// ParseSerialPolicy parses keep, increment or unixtime. "" is keep.
func ParseSerialPolicy(s string) (SerialPolicy, error) {
	switch s {
	case "", "keep":
		return Keep, nil
	case "increment":
		return Increment, nil
	case "unixtime":
		return UnixTime, nil
	default:
		return Keep, fmt.Errorf("invalid serial policy %q: must be keep, increment or unixtime", s)
	}
}

// choose returns the serial for changed content. It also returns a warning if secondaries will not notice the change,
// or if the serial in the file is too low. before is the version in service, or nil.
//
//	before    serial in the file                keep            keep, and another one is served    increment, unixtime
//	none      any                               the file's      -                                  the file's
//	any       higher than the one served        the file's      the file's                         the file's
//	any       as in the last file               the file's, w   one more than served, w            by policy
//	any       lower than in the last file       the file's, w   one more than served, w            by policy, w
//	any       higher than in the last file,
//	          but not than the one served       -               one more than served, w            by policy
//	                                                                                               (w: warning)
//
// With keep, the serial in service differs from that in the file after a rollback or a change of policy. A signed zone
// always has the serial of its file, because signatures cover it. So does a zone with a ZONEMD, because the digest
// covers it.
func (p SerialPolicy) choose(before *Zone, data *content, now time.Time) (serial uint32, warning string) {
	if before == nil || Ahead(data.serial, before.serial) {
		return data.serial, ""
	}

	was := before.FileSerial()
	if serial = data.serial; !data.coversSerial() && (p != Keep || before.serial != was) {
		serial = p.higherSerial(before.serial, now)
	}

	switch {
	case data.serial != was && !Ahead(data.serial, was):
		return serial, fmt.Sprintf("the serial went back from %d to %d%s", was, data.serial, serialNote(serial, before))
	case serial == was && serial == before.serial:
		return serial, fmt.Sprintf("the zone changed but its serial %d did not: secondaries will not notice", was)
	case !Ahead(serial, before.serial):
		return serial, fmt.Sprintf("the zone changed but its serial %d is not higher than the %d in service%s",
			data.serial, before.serial, serialNote(serial, before))
	case p == Keep:
		return serial, fmt.Sprintf("the serial %d is not higher than the %d in service: "+
			"serving %d instead; use a higher one", data.serial, before.serial, serial)
	default:
		return serial, ""
	}
}

// higherSerial returns a serial higher than the one in service.
func (p SerialPolicy) higherSerial(served uint32, now time.Time) uint32 {
	if p == UnixTime && Ahead(uint32(now.Unix()), served) {
		return uint32(now.Unix())
	}
	return served + 1
}

// serialNote describes the effect of a serial on secondaries that have the previous version.
func serialNote(serial uint32, before *Zone) string {
	if Ahead(serial, before.serial) {
		return fmt.Sprintf(": serving %d instead", serial)
	}
	return fmt.Sprintf(": secondaries will not notice until it is above %d", before.serial)
}
