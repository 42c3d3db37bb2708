package release

// Older nodes search the reason of a verdict for these words, so reasons keep them. Texts for people may cut them out.
const (
	SlowMark      = "slow: "              // begins the detail of a slow server
	SeenByOneNode = " (seen by one node)" // follows a failure that the only voting node reports

	OneNode      = "one node cannot tell whether the server or the way to it fails"
	OneNodeDoubt = "; " + OneNode // ends the reason
)
