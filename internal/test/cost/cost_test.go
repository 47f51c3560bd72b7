package cost

import "testing"

func TestUpdate(t *testing.T) {
	const before = `# A comment

[work]
        4  fewer
        1  gone
        4  more
     1000  noisy

[work, of another kind]
        7  more
`
	const after = `# A comment

[work]
        3  fewer
        5  more
     1230  new
     1000  noisy

[work, of another kind]
        7  more
`
	counted := Counts{"fewer": 3, "more": 5, "new": 1234, "noisy": 1090, "rare": 0.2}
	got, changes, err := update(before, "work", counted, Tolerance{Share: 0.1, Slack: 0.5}.margin)
	if err != nil || got != after || len(changes) != 4 {
		t.Errorf("got the changes %q, the error %v and:\n%s", changes, err, got)
	}
}
