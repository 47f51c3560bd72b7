// Package install makes machines one cluster, over the system's ssh. See DESIGN.md.
//
// An Installer first looks at each Machine, and makes a plan from what it finds. It keeps no state of its own, so a
// second run resumes where the first has ended.
package install
