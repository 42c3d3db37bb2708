package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"leeward/internal/util"
)

// valuePlace is where a value was set: a line of the file, a variable or a flag.
type valuePlace struct {
	line int    // line of the file, from 1; 0: the file as a whole
	name string // name of the variable or flag; "": the value is in the file
}

// problem is an error, with its key.
type problem struct {
	place valuePlace
	path  string
	text  string
}

// report collects the places of all keys, and their errors.
type report struct {
	file     string
	places   map[string]valuePlace // by the path of a key, such as colos[2].uplinks[0].prefixes
	problems []problem
	warnings []string
	files    map[string][]byte // see Source.files
}

func newReport(file string) *report {
	return &report{file: file, places: map[string]valuePlace{}, files: map[string][]byte{}}
}

// bad reports an error in a line of the file.
func (r *report) bad(line int, format string, args ...any) {
	r.problems = append(r.problems, problem{place: valuePlace{line: line}, text: fmt.Sprintf(format, args...)})
}

// badAt reports an error of a key at a place. This need not be the place where the key was set.
func (r *report) badAt(at valuePlace, path, text string) {
	r.problems = append(r.problems, problem{place: at, path: path, text: text})
}

// badKey reports an error of a key. The text of the error begins with the key.
func (r *report) badKey(path, format string, args ...any) {
	r.badAt(r.placeOf(path), path, path+": "+fmt.Sprintf(format, args...))
}

func (r *report) warnKey(path, format string, args ...any) {
	r.warnings = append(r.warnings, r.placeText(r.placeOf(path))+path+": "+fmt.Sprintf(format, args...))
}

// isSet reports whether a key was set, rather than left to its default.
func (r *report) isSet(path string) bool {
	_, ok := r.places[path]
	return ok
}

// hasGroup reports whether a group, or a key in it, was set. A variable sets a key without its group.
func (r *report) hasGroup(group string) bool {
	for path := range r.places {
		if path == group || below(path, group) {
			return true
		}
	}
	return false
}

// recordPlace records where a key was set. It forgets the places of all keys below, because they belong to an earlier value.
func (r *report) recordPlace(path string, at valuePlace) {
	if r.isSet(path) {
		for p := range r.places {
			if below(p, path) {
				delete(r.places, p)
			}
		}
	}
	r.places[path] = at
}

// placeOf returns the place of a key, or of the nearest group above it.
func (r *report) placeOf(path string) valuePlace {
	for path != "" {
		if at, ok := r.places[path]; ok {
			return at
		}
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	return valuePlace{}
}

// clean reports whether the keys have no errors, so that a check may use their values. This includes the keys below them, and their
// groups.
func (r *report) clean(paths ...string) bool {
	return !slices.ContainsFunc(r.problems, func(p problem) bool {
		return slices.ContainsFunc(paths, func(path string) bool {
			return p.path == path || below(p.path, path) || below(path, p.path)
		})
	})
}

func below(path, group string) bool {
	rest, ok := strings.CutPrefix(path, group)
	return ok && rest != "" && (rest[0] == '.' || rest[0] == '[')
}

// placeText returns a place as text for the start of an error message.
func (r *report) placeText(at valuePlace) string {
	switch {
	case at.name != "":
		return at.name + ": "
	case at.line > 0:
		return fmt.Sprintf("%s:%d: ", r.file, at.line)
	default:
		return r.file + ": "
	}
}

// err joins all problems. Those in the file come first, sorted by line; those in variables and flags follow.
func (r *report) err() error {
	slices.SortStableFunc(r.problems, func(a, b problem) int {
		if a.place.name != "" || b.place.name != "" {
			return cmp.Compare(min(len(a.place.name), 1), min(len(b.place.name), 1))
		}
		return cmp.Compare(a.place.line, b.place.line)
	})
	errs := util.Map(r.problems, func(p problem) error { return errors.New(r.placeText(p.place) + p.text) })
	return errors.Join(errs...)
}
