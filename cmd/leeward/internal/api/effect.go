package api

import "slices"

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
