package steering

import (
	"cmp"
	"math/bits"
	"slices"
)

// gradeSet is a set of grades. A grade ranks a verdict for the choice of a colo: verdicts with the same grade are
// equally good.
type gradeSet uint32

// Grades from best to worst (works, slow, cannot tell, fails), and flags that are combined with them.
const (
	gradeUp          gradeSet = 1 << iota // up or unknown
	gradeAtRisk                           // at risk
	gradeMending                          // lossy, but it works now
	gradeSlow                             // its pages arrive, but after the timeout
	gradeLosing                           // lossy
	gradeFailing                          // lossy, and may soon be down
	gradeUnreached                        // this node has no usable vote on it, and gets no answer from it
	gradeRecovering                       // down, but it works now, and the recovery delay has not ended
	gradePartial                          // down, but it may work for some, or at times; or down only by the policy
	gradeHidden                           // down: it answers only its own node, so the path may be at fault
	gradeUnseen                           // down, but not seen to fail: a page is overdue, or the line may be cut
	gradeWrong                            // down: it answers with a wrong page or certificate
	gradeSilent                           // down: it does not answer
	gradeRefused                          // down: it refuses connections
	gradeDrained                          // drained, and not measured down
	gradeDrainedDown                      // drained and measured down
	unsettled                             // flag: the verdict may change soon
	ramping                               // flag: some clients are not back yet

	gradeLossy  = gradeMending | gradeSlow | gradeLosing | gradeFailing
	gradeUsable = gradeUp | gradeAtRisk | gradeUnreached | gradeLossy // row 1 of the chart in choose.go
	gradeDown   = gradeRecovering | gradePartial | gradeHidden | gradeUnseen | gradeWrong | gradeSilent | gradeRefused
)

func (v *Verdict) grade() gradeSet {
	g := gradeUp
	switch {
	case v.State == Drained && v.Measured == Down:
		g = gradeDrainedDown
	case v.State == Drained:
		g = gradeDrained
	case v.State == Down:
		g = cmp.Or(v.failure, gradeSilent)
	case v.State == AtRisk && v.Lossy && (v.failure == gradeRecovering || v.hasStoppedLosing()):
		g = gradeMending
	case v.State == AtRisk && v.Lossy && v.failure == gradeSlow:
		g = gradeSlow
	case v.State == AtRisk && v.Lossy && v.Turning && v.failure != 0:
		g = gradeFailing
	case v.State == AtRisk && v.Lossy:
		g = gradeLosing
	case v.unreached:
		g = gradeUnreached
	case v.State == AtRisk && !v.keepsClients:
		g = gradeAtRisk
	}

	if v.Ramp.Active() {
		g |= ramping
	}
	isChanging := v.Turning || v.Ramp.Active()
	isUnsure := v.Stale || v.unreached || v.State == AtRisk
	if isChanging || isUnsure {
		g |= unsettled
	}
	return g
}

// hasStoppedLosing reports whether an uplink is lossy only because of connections that have failed some time ago.
func (v *Verdict) hasStoppedLosing() bool {
	return v.Measured == Up && !v.Stale && v.Loss == 0 && !v.lossState.since.IsZero()
}

// combineGrades returns the grade of a service in an uplink. This is the worse of the two, or gradeDrainedDown if one
// is drained and the other down. The result has the flags of both.
func combineGrades(uplink, service gradeSet) gradeSet {
	const flags = unsettled | ramping
	both := uplink | service
	if both&gradeDown != 0 && both&gradeDrained != 0 {
		both |= gradeDrainedDown
	}
	return 1<<(bits.Len32(uint32(both&^flags))-1) | both&flags
}

// gradeTable has the grades of all uplinks and services in one address family, for the choice of a colo. The services
// are in a hash table with open addressing.
type gradeTable struct {
	uplinks       []gradeSet     // by UplinkIndex
	uplinkSlices  []uint8        // by UplinkIndex: number of slices that are back
	services      []serviceGrade // size is a power of two, less than half full; empty without services
	points        pointTable     // of addresses outside all colos
	troubled      bool           // some uplink or service is not up, or may change soon
	ramping       bool           // some uplink or service has slices that are not back yet
	serversDiffer bool           // some server in a probe list does worse than its uplink, see Run.Server
	undrained     bool           // some uplink or service has Verdict.undrained
}

// serviceGrade is the grade of a service, combined with the grade of its uplink.
type serviceGrade struct {
	id      TargetID // 0: no service is at this position
	grade   gradeSet
	slices  uint8
	unknown bool // see ServiceVerdict.isUnprobed
	drained bool // the address itself is drained, whatever the state of its uplink
}

// newGradeTable builds the table for answers with addresses of a family.
func newGradeTable(v *Verdicts, f family) (g gradeTable) {
	g.uplinks, g.uplinkSlices = make([]gradeSet, len(v.Uplinks)), make([]uint8, len(v.Uplinks))
	for u := range v.Uplinks {
		verdict := v.Uplinks[u].forFamily(f)
		g.uplinks[u], g.uplinkSlices[u] = verdict.grade(), verdict.Ramp.slicesBack()
		g.ramping = g.ramping || g.uplinkSlices[u] < Slices
		g.troubled = g.troubled || g.uplinks[u] != gradeUp
		g.undrained = g.undrained || !v.Uplinks[u].undrained.IsZero()
	}

	g.points = v.index.points
	if len(v.Services) == 0 {
		return g
	}

	g.services = make([]serviceGrade, 1<<bits.Len(uint(3*len(v.Services))))

	for i := range v.Services {
		s := &v.Services[i]
		at := g.findPosition(s.ID)
		uplink := g.ofUplink(s.Uplink)
		g.services[at] = serviceGrade{s.ID, combineGrades(uplink.grade, s.grade()),
			min(uplink.slices, s.Ramp.slicesBack()), s.isUnprobed(), s.State == Drained}
		g.ramping = g.ramping || g.services[at].slices < Slices
		g.troubled = g.troubled || g.services[at].grade != gradeUp
		g.undrained = g.undrained || !s.undrained.IsZero()

		isWorse := g.services[at].grade != uplink.grade || g.services[at].slices < uplink.slices
		g.serversDiffer = g.serversDiffer || (s.probed && isWorse)
	}
	return g
}

// findPosition returns the position of a service in the table. If it is not there, findPosition returns the free
// position for it.
func (g *gradeTable) findPosition(id TargetID) int {
	at := int(id>>1) & (len(g.services) - 1)
	for g.services[at].id != id && g.services[at].id != 0 {
		at = (at + 1) & (len(g.services) - 1)
	}
	return at
}

// ofUplink returns the grade of an uplink. Outside all colos, only the service counts.
func (g *gradeTable) ofUplink(u UplinkIndex) serviceGrade {
	if u == NoUplink {
		return serviceGrade{grade: gradeUp, slices: Slices}
	}
	return serviceGrade{grade: g.uplinks[u], slices: g.uplinkSlices[u]}
}

func (g *gradeTable) equals(h *gradeTable) bool {
	return slices.Equal(g.uplinks, h.uplinks) && slices.Equal(g.uplinkSlices, h.uplinkSlices) &&
		slices.Equal(g.services, h.services)
}
