//go:build !linux

package startup

// ShortenTimeSlices does nothing: this system has no time slices for threads.
func ShortenTimeSlices() {}
