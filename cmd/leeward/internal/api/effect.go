package api

import (
	"slices"

	"leeward/dnsserver"
)

// Effect is what the clients of some names feel.
type Effect struct {
	Level string `json:"level"` // from best to worst: ok, maintenance, at-risk, moved, down
	Text  string `json:"text"`  // the first line, such as "DOWN: www.example.com has no working server"
	Names int    `json:"names"` // number of names at this level
}

// The values of Effect.Level, from best to worst.
const (
	EffectOK          = "ok"
	EffectMaintenance = "maintenance" // something is drained, and nothing fails
	EffectAtRisk      = "at-risk"     // something fails that has no clients in calm times
	EffectMoved       = "moved"       // clients have left something that fails
	EffectDown        = "down"        // clients get no server that works
)

// EffectLevels returns the levels from best to worst.
func EffectLevels() []string {
	return []string{EffectOK, EffectMaintenance, EffectAtRisk, EffectMoved, EffectDown}
}

// EffectRank returns 0 for ok, up to 4 for down. It returns -1 for a word that is not a level.
func EffectRank(level string) int { return slices.Index(EffectLevels(), level) }

// NameList is a selection of steered names with their health, the worst first.
type NameList struct {
	Total     int           `json:"total"`     // number of steered names
	Unhealthy int           `json:"unhealthy"` // number without a healthy colo
	Reduced   int           `json:"reduced"`   // number with healthy and unhealthy colos
	Unknown   int           `json:"unknown"`   // number whose colos are all unknown
	Matched   int           `json:"matched"`   // number of names that match
	Names     []SteeredName `json:"names"`     // the worst of the names that match
}

// SteeredName is a steered name with its health, and what its clients feel.
type SteeredName struct {
	dnsserver.NameHealth
	Level string `json:"level"` // as in Effect
}
