package convert

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

func (s *service) writeSecretsAndConfigs() {
	for _, use := range s.spec.Secrets {
		s.writeFile(types.FileReferenceConfig(use), types.FileObjectConfig(s.project.Secrets[use.Source]), "secrets")
	}
	for _, use := range s.spec.Configs {
		source := types.FileObjectConfig(s.project.Configs[use.Source])
		if source.File == "" {
			s.writeFile(types.FileReferenceConfig(use), source, "configs")
			continue
		}
		s.spec.Volumes = append(slices.Clip(s.spec.Volumes), types.ServiceVolumeConfig{Type: types.VolumeTypeBind,
			Source: source.File, Target: path.Join("/", cmp.Or(use.Target, use.Source)), ReadOnly: true})
	}
}

// writeFile writes a file that the node keeps in memory. from is "secrets" or "configs".
func (s *service) writeFile(use types.FileReferenceConfig, source types.FileObjectConfig, from string) {
	target := cmp.Or(use.Target, use.Source)
	if from == "secrets" && !path.IsAbs(target) {
		target = path.Join("/run/secrets", target)
	}
	b := s.add("template", "", from)
	b.attr("destination", quote(path.Join("/", target)), 0)
	switch {
	case bool(source.External):
		b.attr("data", "secret("+quote(source.Name)+")", 0)
	case source.File != "":
		b.attr("data", "sensitive(file("+s.localPath(source.File)+"))", 0).named(from + "." + use.Source)
		s.noteIfOutside(s.relative(source.File))
	case source.Environment != "" && source.Content == "":
		if _, set := s.project.Environment[source.Environment]; !set {
			s.refuse(from+"."+use.Source, "the variable %s is not set: add it to .env", short(source.Environment))
		}
		fallthrough
	default:
		b.attr("data", s.expression(source.Content), 0)
	}
	if use.UID+use.GID != "" {
		b.attr("owner", quote(cmp.Or(use.UID, "0")+":"+cmp.Or(use.GID, "0")), 0)
		b.attr("mode", `"0444"`, 0)
	}
	if use.Mode != nil {
		b.attr("mode", fmt.Sprintf(`"%04o"`, int64(*use.Mode)), 0)
	}
}
