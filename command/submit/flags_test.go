package submit

import (
	"testing"

	"cube/api"
)

func TestPreviewsOfTwoBranchesDiffer(t *testing.T) {
	madeBy := map[string]string{}
	for _, branch := range []string{"feature/x", "ü", "dependabot/npm_and_yarn/lib-421",
		"dependabot/npm_and_yarn/lib-800"} {
		for range 2 { // The second branch is named after the preview of the first.
			namespace, err := PreviewNamespace("review", branch)
			if err != nil || madeBy[namespace] != "" {
				t.Errorf("%q and %q get %s, %v", branch, madeBy[namespace], namespace, err)
			}
			madeBy[namespace] = branch
			_, branch = api.SplitPreview(namespace)
		}
	}
}
