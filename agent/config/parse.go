package config

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/gohcl"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api/textfile"
)

// maxConfigBytes is the maximum size of a configuration file.
const maxConfigBytes = 64 << 10

// configFile is the schema of a configuration file. Pointers distinguish missing keys from zero values, so that a later
// file only overrides the keys that it sets.
type configFile struct {
	Name       *string     `hcl:"name"`
	Datacenter *string     `hcl:"datacenter"`
	DataDir    *string     `hcl:"data_dir"`
	Bind       *string     `hcl:"bind"`
	Advertise  *string     `hcl:"advertise"`
	HTTP       *string     `hcl:"http"`
	Invite     *string     `hcl:"invite"`
	InviteFile *string     `hcl:"invite_file"`
	Join       []string    `hcl:"join,optional"`
	LogLevel   *string     `hcl:"log_level"`
	LogJSON    *bool       `hcl:"log_json"`
	Debug      *bool       `hcl:"debug"`
	UI         *bool       `hcl:"ui"`
	Server     *serverFile `hcl:"server,block"`
	Client     *clientFile `hcl:"client,block"`
	Edge       *edgeFile   `hcl:"edge,block"`
}

type serverFile struct {
	Enabled          *bool   `hcl:"enabled"`
	BootstrapExpect  *int    `hcl:"bootstrap_expect"`
	BootstrapKeyFile *string `hcl:"bootstrap_key_file"`
	RaftMultiplier   *int    `hcl:"raft_multiplier"`
	ImageStoreSize   *string `hcl:"image_store_size"`
}

type clientFile struct {
	Enabled  *bool             `hcl:"enabled"`
	Meta     map[string]string `hcl:"meta,optional"`
	RawExec  *hcl.Attribute    `hcl:"raw_exec"`    // a boolean or a list of namespaces
	Sandbox  *hcl.Attribute    `hcl:"sandbox"`     // likewise
	Host     *hcl.Attribute    `hcl:"host_access"` // likewise
	Runtimes *[]string         `hcl:"docker_runtimes"`
	Reserved *reservedFile     `hcl:"reserved,block"`
	Devices  []deviceFile      `hcl:"device,block"`
	Volumes  []volumeFile      `hcl:"volume,block"`
	ImageGC  *imageGCFile      `hcl:"image_gc,block"`
	Logs     *logsFile         `hcl:"logs,block"`

	Registries []registryFile `hcl:"registry,block"`
}

// registryFile is the HCL form of api.RegistryAccess.
type registryFile struct {
	Prefix     string   `hcl:"prefix,label"`
	Namespaces []string `hcl:"namespaces"`
}

type imageGCFile struct {
	Enabled  *bool   `hcl:"enabled"`
	Interval *string `hcl:"interval"`
}

// deviceFile is the HCL form of device.Block.
type deviceFile struct {
	Type       string            `hcl:"type,label"`
	Model      string            `hcl:"model,optional"`
	IDs        []string          `hcl:"ids,optional"`
	Count      int               `hcl:"count,optional"`
	Attributes map[string]string `hcl:"attributes,optional"`
}

// volumeFile is the HCL form of volume.Block.
type volumeFile struct {
	Name       string   `hcl:"name,label"`
	Path       string   `hcl:"path"`
	ReadOnly   *bool    `hcl:"read_only,optional"`
	Shared     bool     `hcl:"shared,optional"`
	Namespaces []string `hcl:"namespaces,optional"`
}

type reservedFile struct {
	CPU    *float64 `hcl:"cpu,optional"`    // cores
	Memory *int64   `hcl:"memory,optional"` // MiB
	Disk   *int64   `hcl:"disk,optional"`   // MiB
}

func (c *Config) loadFile(path string) error {
	src, err := readConfig(path)
	if err != nil {
		return err
	}
	src = textfile.Decode(src)
	if err := checkSyntaxLimits(src, path); err != nil {
		return err
	}
	file, diags := hclsyntax.ParseConfig(src, path, hcl.InitialPos)
	if diags.HasErrors() {
		return newSyntaxError(path, diags[0])
	}
	s := source{path, file.Body.(*hclsyntax.Body)}
	if err := checkNoClusterSettings(path, s.body); err != nil {
		return err
	}
	c.sources = append(c.sources, s)
	return c.mergeWithPosition(s)
}

func (c *Config) mergeSource(s source) error {
	path := s.path
	var f configFile
	if diags := gohcl.DecodeBody(s.body, nil, &f); diags.HasErrors() {
		return newSyntaxError(path, diags[0])
	}
	if err := f.applyBlocks(c); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return c.merge(path, &f)
}

func (f *configFile) applyBlocks(c *Config) error {
	if err := f.Edge.apply(c); err != nil {
		return err
	}
	return f.Client.applyLogs(&c.Client)
}

// checkNoClusterSettings says where a setting of the whole cluster belongs.
func checkNoClusterSettings(path string, body *hclsyntax.Body) error {
	const advice = "%s:%d: %s is a setting of the cluster, not of a machine: move it to %s, and run 'cube settings apply FILE'"
	for _, name := range []string{"scheduler", "preempt", "node_grace", "disconnect_after"} {
		if a := body.Attributes[name]; a != nil {
			return fmt.Errorf(advice, path, a.SrcRange.Start.Line, name, "the scheduling block of a settings file")
		}
	}
	for _, b := range body.Blocks {
		switch b.Type {
		case "backup", "notify", "acme", "oidc", "scheduling":
			return fmt.Errorf(advice, path, b.TypeRange.Start.Line, b.Type, "a settings file")
		case "server":
			if err := checkNoClusterSettings(path, b.Body); err != nil {
				return err
			}
		}
	}
	return nil
}

// readConfig reads a configuration file. It never reads much more than maxConfigBytes, even if path is a device or a
// huge file.
func readConfig(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("failed to read configuration: %w", err)
	}
	defer f.Close()
	src, err := io.ReadAll(io.LimitReader(f, maxConfigBytes+1))
	if err != nil {
		return nil, fmt.Errorf("failed to read configuration: %w", err)
	}
	if len(src) > maxConfigBytes {
		return nil, fmt.Errorf("configuration file %s is larger than %d bytes", path, maxConfigBytes)
	}
	return src, nil
}

// checkSyntaxLimits rejects input that could crash or hang the recursive HCL parser: deep nesting and huge numbers such
// as 1e10000000. It also rejects templates, since configuration files don't support expressions.
func checkSyntaxLimits(src []byte, path string) error {
	const maxNesting, maxDigits = 16, 15
	tokens, _ := hclsyntax.LexConfig(src, path, hcl.InitialPos) // the parser will report any errors
	depth := 0
	for _, t := range tokens {
		problem := ""
		switch t.Type {
		case hclsyntax.TokenTemplateInterp, hclsyntax.TokenTemplateControl:
			problem = "expressions with ${ or %{ are not allowed in a configuration file"
		case hclsyntax.TokenNumberLit:
			if len(t.Bytes) > maxDigits || bytes.ContainsAny(t.Bytes, "eE") {
				problem = fmt.Sprintf("numbers must have at most %d digits and no exponent", maxDigits)
			}
		case hclsyntax.TokenOBrace, hclsyntax.TokenOBrack, hclsyntax.TokenOParen:
			depth++
			if depth > maxNesting {
				problem = fmt.Sprintf("brackets and blocks must not be nested more than %d levels deep", maxNesting)
			}
		case hclsyntax.TokenCBrace, hclsyntax.TokenCBrack, hclsyntax.TokenCParen:
			depth = max(0, depth-1) // the parser reports unmatched brackets
		}
		if problem != "" {
			return fmt.Errorf("%s:%d:%d: %s", path, t.Range.Start.Line, t.Range.Start.Column, problem)
		}
	}
	return nil
}
