package jobspec

import "cube/api"

// Locate returns the position of a field in the job's task file, such as web.hcl:7:3. path is an api.FieldError path.
// The result is "" if the job has no task file or the file does not contain the field.
func Locate(j *api.Job, path []string) string {
	if j.Source == nil || len(path) == 0 {
		return ""
	}
	p := newParser([]byte(j.Source.HCL), j.Source.FileName, j.Source.Variables)
	root := p.parse()
	if root == nil {
		return ""
	}
	p.readVariables(root) // Routes are identified by their hosts, which can come from variables.
	for _, block := range root.Blocks {
		if len(block.Labels) != 1 || api.ResolveName(j.Namespace(), block.Labels[0]) != j.Name {
			continue
		}
		inner := path
		if block.Type == "task" {
			inner = path[1:]
		}
		if rng, _ := p.open(block, "").locate(inner); rng != block.DefRange() {
			return p.position(rng)
		}
	}
	return ""
}
