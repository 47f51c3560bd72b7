package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func TestImageTable(t *testing.T) {
	m, index, now := New(), uint64(0), time.Unix(1_700_000_000, 0)
	apply := func(body Body, want api.Code) {
		t.Helper()
		index++
		if err := m.Apply(index, &Command{At: now.UnixNano(), Who: "alice", Body: body}).Err; api.CodeOf(err) != want {
			t.Fatalf("%T: got %v, want code %q", body, err, want)
		}
	}
	digest := func(digit string) string { return "sha256:" + strings.Repeat(digit, 64) }
	put := func(digit, tag string) *PutImage {
		return &PutImage{Since: index, ImagePush: api.ImagePush{Namespace: "shop", Name: "web", Tag: tag,
			ImageManifest: api.ImageManifest{Config: api.Blob{Digest: digest(digit), Size: 1}}}}
	}
	remove := func(image string) Body { return &DeleteImage{api.ImageRemoval{Namespace: "shop", Image: image}} }
	submit := func(job, digit string) Body {
		task := api.DefaultTask("web")
		task.Image = "cube.internal/web@" + digest(digit)
		return &RegisterJobs{Jobs: []*api.Job{{Name: job, Type: api.JobService, Tasks: []*api.Task{task}}}}
	}
	wantImages := func(want string) {
		t.Helper()
		got := ""
		for i := range m.Snapshot().Images() {
			got += fmt.Sprintf("%.1s%v ", api.ShortDigest(i.Digest()), i.Tags)
		}
		if got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}

	apply(&InitCluster{ClusterID: "c"}, "")
	apply(put("a", "latest"), "")
	apply(submit("shop:web", "a"), "")
	apply(submit("blog:web", "a"), api.CodeConflict)
	apply(put("b", "latest"), "")
	apply(put("b", "7"), "")
	apply(submit("shop:web", "b"), "")
	apply(put("c", ""), "")
	apply(put("d", "old"), "")
	wantImages("a[] b[web:7 web:latest] c[] d[web:old] ")

	apply(remove("aaaa"), api.CodeConflict)
	apply(remove("web"), "")
	apply(remove("web:7"), api.CodeConflict)
	apply(remove("d"), api.CodeNotFound)
	apply(&ExpireImages{}, "")
	wantImages("a[] b[web:7] c[] d[web:old] ")

	overtaken := put("e", "")
	now = now.Add(untaggedImageGrace)
	apply(&ExpireImages{}, "")
	apply(overtaken, api.CodeBusy)
	apply(submit("shop:web", "c"), api.CodeConflict)

	var file bytes.Buffer
	if err := m.Snapshot().Persist(&file); err != nil {
		t.Fatal(err)
	}
	m = New()
	if m.Restore(&file) != nil {
		t.Fatal("the snapshot cannot be restored")
	}
	apply(overtaken, api.CodeBusy)
	wantImages("a[] b[web:7] d[web:old] ")
}
