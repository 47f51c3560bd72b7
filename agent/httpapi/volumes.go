package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

func (h *handler) volumeRoutes(service api.Volumes) []Route {
	return []Route{{
		Pattern: "GET /v1/volumes", summary: "List volumes",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "volume.list",
		handler: listAll(h, service.ListVolumes),
	}, {
		Pattern: "POST /v1/volumes", summary: "Create a volume",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.create",
		body:    requiredBody,
		handler: writeOptions("", withoutID(service.CreateVolume)),
	}, {
		Pattern: "POST /v1/volumes/{name}/delete", summary: "Delete a volume",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.delete",
		handler: writeOptions("name", service.DeleteVolume),
	}, {
		Pattern: "POST /v1/volumes/{name}/release", summary: "Give up a volume that is lost",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.release",
		handler: writeOptions("name", service.ReleaseVolume),
	}, {
		Pattern: "POST /v1/volumes/{name}/handover", summary: "Give a volume to another job",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.handover",
		body:    requiredBody,
		handler: writeOptions("name", service.HandOverVolume),
	}, {
		Pattern: "POST /v1/volumes/{name}/recover", summary: "Bring back data that was deleted or replaced",
		Capability: api.CapExec, Scope: ScopeFiltered, Action: "volume.recover",
		handler: writeOptions("name", service.RecoverVolume),
	}, {
		Pattern: "POST /v1/volumes/{name}/import", summary: "Begin to import files into a volume",
		Capability: api.CapExec, Scope: ScopeFiltered, Action: "volume.import",
		handler: writeOptions("name", service.ImportVolume),
	}, {
		Pattern: "PUT /v1/volume-moves/{id}/data", summary: "Upload the files of an import",
		Capability: api.CapExec, Scope: ScopeFiltered, Action: "volume.upload",
		signature: service.UploadVolume, body: rawBody,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (struct{}, error) {
			return struct{}{}, service.UploadVolume(ctx, httpio.Param(r, "id"), r.Body, m)
		}),
	}, {
		Pattern: "POST /v1/volumes/{name}/move", summary: "Move a volume to another node",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.move",
		body:    requiredBody,
		handler: writeOptions("name", service.MoveVolume),
	}, {
		Pattern: "POST /v1/volumes/{name}/move/cancel", summary: "Cancel a volume move",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.move.cancel",
		handler: writeOptions("name", service.CancelVolumeMove),
	}, {
		Pattern: "GET /v1/volume-moves", summary: "List volume moves",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "volume.list",
		handler: listAll(h, service.ListVolumeMoves),
	}}
}
