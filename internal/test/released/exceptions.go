package released

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// exceptions has what was broken on purpose, by the name of its file in testdata. It maps each item, as the failing
// test names it, to a phrase from its entry in website/docs/changelog.md. For example:
//
//	"commands.txt": {"cube task run -detach": "`-detach` is now `-no-wait`"},
func exceptions() map[string]map[string]string {
	return map[string]map[string]string{}
}

// judge returns a complaint for each broken item without a valid exception, and for each exception that isn't needed.
func judge(broken map[string]error, excepted map[string]string, changelog string) (complaints []string) {
	oneLine := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for _, item := range slices.Sorted(maps.Keys(broken)) {
		phrase := oneLine(excepted[item])
		if phrase == "" {
			complaints = append(complaints, fmt.Sprintf("%q worked in the first release: %v", item, broken[item]))
		} else if !strings.Contains(oneLine(changelog), phrase) {
			complaints = append(complaints, fmt.Sprintf("%q has an exception, but the changelog lacks %q", item, phrase))
		}
	}
	for _, item := range slices.Sorted(maps.Keys(excepted)) {
		if broken[item] == nil {
			complaints = append(complaints, fmt.Sprintf("%q needs no exception", item))
		}
	}
	return complaints
}
