package server

import (
	"cmp"
	"context"

	"cube/api"
	"cube/jobspec"
)

// FormatFile implements api.TaskFiles.
func (s *Server) FormatFile(ctx context.Context, f api.TaskFile) (*api.TaskFile, error) {
	formatted, err := parseFile(ctx, s, f, jobspec.Format)
	if err != nil {
		return nil, err
	}
	return &api.TaskFile{Source: string(formatted), FileName: f.FileName}, nil
}

// FileVariables implements api.TaskFiles.
func (s *Server) FileVariables(ctx context.Context, f api.TaskFile) ([]api.Variable, error) {
	return parseFile(ctx, s, f, jobspec.Declared)
}

// parseFile calls parse, applying the same limits as for a job submission.
func parseFile[T any](ctx context.Context, s *Server, f api.TaskFile,
	parse func(src []byte, fileName string) (T, error)) (v T, err error) {
	name := cmp.Or(f.FileName, unnamedFile)
	release, err := s.beginParse(ctx, f.Source, name)
	if err != nil {
		return v, err
	}
	defer release()
	return parse([]byte(f.Source), name)
}
