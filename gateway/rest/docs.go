package rest

import (
	"bytes"
	"embed"
	"io"
	"io/fs"
	"net/http"
	"path"

	"github.com/klauspost/compress/gzip"
	"github.com/swaggest/swgui/v5/static"
	"sigs.k8s.io/yaml"
)

// pageFiles are the description of this interface, and the page that shows it.
//
//go:embed page
var pageFiles embed.FS

// kinds are the media types of the files, by extension.
var kinds = map[string]string{".css": "text/css; charset=utf-8", ".html": "text/html; charset=utf-8",
	".js": "text/javascript; charset=utf-8", ".json": "application/json", ".png": "image/png",
	".svg": "image/svg+xml", ".yaml": "application/yaml"}

// showFile makes the handler of an embedded file.
func showFile(files embed.FS, name string) handler {
	return func(*Service, *call) response {
		body, err := files.ReadFile(name)
		if err != nil {
			return problem(http.StatusInternalServerError, err.Error(), nil)
		}
		return response{status: http.StatusOK, body: body, kind: kinds[path.Ext(name)]}
	}
}

// describe answers with the description as JSON; the page and people read it as it is kept, in YAML.
func describe(*Service, *call) response {
	text, err := pageFiles.ReadFile("page/openapi.yaml")
	if err == nil {
		text, err = yaml.YAMLToJSON(text)
	}
	if err != nil {
		return problem(http.StatusInternalServerError, err.Error(), nil)
	}
	return response{status: http.StatusOK, body: append(text, '\n')}
}

// showAsset answers with a file that the page loads: one of its own, or of Swagger UI, whose files are compressed.
func showAsset(_ *Service, c *call) response {
	name, kind := c.id, kinds[path.Ext(c.id)]
	if body, err := pageFiles.ReadFile("page/" + name); err == nil && kind != "" {
		return response{status: http.StatusOK, body: body, kind: kind}
	}
	if body, err := fs.ReadFile(static.FS, name); err == nil && kind != "" {
		return response{status: http.StatusOK, body: body, kind: kind}
	}
	body, err := fs.ReadFile(static.FS, name+".gz")
	if err != nil || kind == "" {
		return problem(http.StatusNotFound, "the page has no file "+name, nil)
	}
	a := response{status: http.StatusOK, body: body, kind: kind, encoding: "gzip", vary: "Accept-Encoding"}
	if acceptsGzip(c.http.Header["Accept-Encoding"]) {
		return a
	}
	in, err := gzip.NewReader(bytes.NewReader(body))
	if err == nil {
		a.body, err = io.ReadAll(in)
	}
	if err != nil {
		return problem(http.StatusInternalServerError, err.Error(), nil)
	}
	a.encoding = ""
	return a
}
