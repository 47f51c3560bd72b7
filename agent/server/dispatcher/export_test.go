package dispatcher

// The tests of these functions also drain nodes, and package nodes imports this one.
var (
	AssignPrevious = assignPrevious
	CheckFetch     = checkFetch
)
