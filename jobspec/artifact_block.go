package jobspec

import "cube/api"

func readArtifacts(b *body, t *api.Task) {
	b.each("artifact", 1, func(r *body) {
		a := api.Artifact{Name: r.block.Labels[0]}
		r.hints = map[string]string{
			"checksum": "; use sha256",
			"options":  "; use sha256 and extract",
			"headers":  "; download the file, and use its local path as source",
		}
		r.text("source", &a.Source)
		r.text("destination", &a.Destination)
		r.text("sha256", &a.SHA256)
		r.boolean("extract", &a.Extract)
		t.Artifacts = append(t.Artifacts, a)
	})
}
