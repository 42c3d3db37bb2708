package main

import (
	"errors"
	"time"

	"leeward/internal/util"
)

// durationValue is the value of a flag. Unlike the durations of pflag, it accepts days.
type durationValue time.Duration

// durationFlag sets a variable to its default, and returns it as the value of a flag.
func durationFlag(d *time.Duration, initial time.Duration) *durationValue {
	*d = initial
	return (*durationValue)(d)
}

func (d *durationValue) Set(text string) error {
	parsed, err := util.ParseDuration(text)
	if err != nil {
		return errors.New("must be a duration such as 30m, 2h or 1d")
	}
	*d = durationValue(parsed)
	return nil
}

func (d *durationValue) Type() string { return "duration" }

func (d *durationValue) String() string {
	if *d == 0 {
		return "0" // so that the help shows no default
	}
	return time.Duration(*d).String()
}
