package jobs

import (
	"cmp"
	"context"

	"cube/api"
	"cube/internal/lib/share"
	"cube/jobspec"
)

// MaxFileName limits the length of the file name stored with each job version. It matches the maximum path length
// on Linux.
const MaxFileName = 4 << 10

// FormatFile implements api.TaskFiles.
func (s *Service) FormatFile(ctx context.Context, f api.TaskFile) (*api.TaskFile, error) {
	formatted, err := parseFile(ctx, s, f, jobspec.Format)
	if err != nil {
		return nil, err
	}
	return &api.TaskFile{Source: string(formatted), FileName: f.FileName}, nil
}

// FileVariables implements api.TaskFiles.
func (s *Service) FileVariables(ctx context.Context, f api.TaskFile) ([]api.Variable, error) {
	return parseFile(ctx, s, f, jobspec.Declared)
}

// parseFile calls parse, applying the same limits as for a job submission.
func parseFile[T any](ctx context.Context, s *Service, f api.TaskFile,
	parse func(src []byte, fileName string) (T, error)) (v T, err error) {
	name := cmp.Or(f.FileName, unnamedFile)
	release, err := s.beginParse(ctx, f.Source, name)
	if err != nil {
		return v, err
	}
	defer release()
	return parse([]byte(f.Source), name)
}

// beginParse checks a file's size and waits for a free parser, which the caller must release when done.
func (s *Service) beginParse(ctx context.Context, source, fileName string) (release func(), err error) {
	if len(fileName) > MaxFileName {
		return nil, api.Errorf(api.CodeTooLarge, "the file name must not exceed %d bytes, got %d", MaxFileName,
			len(fileName))
	}
	if len(source) > api.MaxSourceBytes {
		return nil, api.Errorf(api.CodeTooLarge, "%s must not exceed %d bytes, got %d", fileName, api.MaxSourceBytes,
			len(source))
	}
	// The charge outlasts the parser, because the file is parsed again to find the position of an error or a warning.
	if err := share.Charge(ctx, jobspec.Memory(source)); err != nil {
		return nil, err
	}
	return s.scheduling.AcquireCPU(ctx)
}
