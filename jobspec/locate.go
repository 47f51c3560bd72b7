package jobspec

import "cube/api"

// Locate finds the field that an error refers to in the job's task file. It returns nil if the job has no task file or
// the file does not contain the field.
func Locate(j *api.Job, field *api.FieldError) *api.ErrorDetail {
	path := field.Path
	if j.Source == nil || len(path) == 0 {
		return nil
	}
	p := newParser([]byte(j.Source.HCL), j.Source.FileName, j.Source.Variables)
	root := p.parse()
	if root == nil {
		return nil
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
			return new(p.detail(rng, field.Err.Error()))
		}
	}
	return nil
}
