package config

import (
	"fmt"
	"math"
	"strings"
	"time"

	"leeward/internal/util"
)

// maxDuration is the upper limit of durations that have no other limit.
const maxDuration = time.Duration(math.MaxInt64)

// duration accepts a duration from low to high, and returns a time.Duration.
func duration(low, high time.Duration) kind {
	const examples = "(examples: 500ms, 30s, 1h30m)"
	k := textual("duration", "a duration such as 500ms", func(text string) (time.Duration, error) {
		d, err := util.ParseDuration(text)
		switch {
		case err != nil:
			return 0, fmt.Errorf("invalid duration %q %s", text, examples)
		case d < low:
			return 0, fmt.Errorf("%s is too short (at least %s)", text, low)
		case d > high:
			return 0, fmt.Errorf("%s is too long (at most %s)", text, high)
		}
		return d, nil
	})
	return kind{
		noun:  k.noun,
		bound: limitsText(low, high),
		parse: func(value any) (any, error) {
			switch value.(type) {
			case int64, float64:
				return nil, fmt.Errorf("%v needs a unit %s", value, examples)
			}
			return k.parse(value)
		},
		read: k.read,
	}
}

// limitsText describes the limits of a duration.
func limitsText(low, high time.Duration) string {
	switch {
	case low > 0 && high < maxDuration:
		return formatDuration(low) + " to " + formatDuration(high)
	case low > 0:
		return "at least " + formatDuration(low)
	case high < maxDuration:
		return "at most " + formatDuration(high)
	default:
		return ""
	}
}

// formatDuration returns a duration as text without zero units: 1h, not 1h0m0s.
func formatDuration(d time.Duration) string {
	text := d.String()
	for _, zero := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(text, zero) {
			text = text[:len(text)-2]
		}
	}
	return text
}

// wholeSeconds accepts a TTL in the notation of durations. It returns the seconds as an int64 from 1 to 2^31-1 (RFC 2181 section 8).
func wholeSeconds() kind {
	k := duration(time.Second, math.MaxInt32*time.Second)
	return kind{
		noun: "seconds",
		parse: func(value any) (any, error) {
			d, err := k.parse(value)
			if err != nil {
				return nil, err
			}
			seconds := d.(time.Duration)
			if seconds%time.Second != 0 {
				return nil, fmt.Errorf("%s is not a whole number of seconds", seconds)
			}
			return int64(seconds / time.Second), nil
		},
		read: k.read,
	}
}
