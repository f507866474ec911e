package rest

import (
	"bytes"
	"embed"
	"io"
	"io/fs"
	"net/http"
	"path"
	"strings"

	"github.com/julienschmidt/httprouter"
	"github.com/klauspost/compress/gzip"
	"github.com/swaggest/swgui/v5/static"
	"sigs.k8s.io/yaml"

	"tandem/wire/api"
)

// consoleFiles holds the console's page and all of its assets.
//
//go:embed console
var consoleFiles embed.FS

// consolePolicy forbids loading anything from another origin, and showing the console in a frame.
const consolePolicy = "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// isConsolePath reports whether a path is a file of the console, or the status that the console displays.
func isConsolePath(path string) bool {
	for _, r := range routes {
		if r.path == path {
			return r.operation == "console" || r.operation == "status"
		}
	}
	return strings.HasPrefix(path, modulesPath)
}

// modulesPath is the directory of the scripts that console.js imports.
const modulesPath = "/modules/"

// serveModule handles GET /modules/{file}.
func serveModule(_ *Service, c *call) response {
	body, err := consoleFiles.ReadFile("console" + modulesPath + c.pathID)
	if err != nil {
		return problem(api.CodePathNotFound, "file "+c.pathID+" not found")
	}
	return response{status: http.StatusOK, body: body, contentType: contentTypes[".js"]}
}

// withConsolePolicy adds security headers to a file of the console. It also drops the query instead of rejecting it,
// because links and proxies add parameters to page URLs.
func withConsolePolicy(next httprouter.Handle) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, params httprouter.Params) {
		w.Header().Set("Content-Security-Policy", consolePolicy)
		w.Header().Set("X-Content-Type-Options", "nosniff")

		r = r.Clone(r.Context())
		r.URL.RawQuery = ""
		next(w, r, params)
	}
}

// pageFiles holds the OpenAPI description and the page that displays it.
//
//go:embed page
var pageFiles embed.FS

// contentTypes maps the extensions of the files that may be served to their media types.
var contentTypes = map[string]string{
	".css":  "text/css; charset=utf-8",
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".json": "application/json",
	".png":  "image/png",
	".svg":  "image/svg+xml",
	".yaml": "application/yaml",
}

// serveFile returns a handler that serves one embedded file.
func serveFile(files embed.FS, name string) handler {
	return func(*Service, *call) response {
		body, err := files.ReadFile(name)
		if err != nil {
			return problem(api.CodeInternal, err.Error())
		}
		return response{status: http.StatusOK, body: body, contentType: contentTypes[path.Ext(name)]}
	}
}

// serveOpenAPIJSON handles GET /openapi.json by converting the YAML source.
func serveOpenAPIJSON(*Service, *call) response {
	source, err := pageFiles.ReadFile("page/openapi.yaml")
	if err != nil {
		return problem(api.CodeInternal, err.Error())
	}

	body, err := yaml.YAMLToJSON(source)
	if err != nil {
		return problem(api.CodeInternal, err.Error())
	}
	return response{status: http.StatusOK, body: append(body, '\n')}
}

// serveDocsAsset handles GET /docs/{file}, which is either one of our files or part of Swagger UI.
func serveDocsAsset(_ *Service, c *call) response {
	name := c.pathID
	missing := problem(api.CodePathNotFound, "file "+name+" not found")

	contentType, ok := contentTypes[path.Ext(name)]
	if !ok {
		return missing
	}
	if body, err := pageFiles.ReadFile("page/" + name); err == nil {
		return response{status: http.StatusOK, body: body, contentType: contentType}
	}
	if body, err := fs.ReadFile(static.FS, name); err == nil {
		return response{status: http.StatusOK, body: body, contentType: contentType}
	}

	// Most files of Swagger UI are embedded only in compressed form.
	body, err := fs.ReadFile(static.FS, name+".gz")
	if err != nil {
		return missing
	}

	gzipped := acceptsGzip(c.req.Header["Accept-Encoding"])
	if !gzipped {
		body, err = gunzip(body)
		if err != nil {
			return problem(api.CodeInternal, err.Error())
		}
	}
	return response{status: http.StatusOK, body: body, contentType: contentType, gzipped: gzipped, vary: "Accept-Encoding"}
}

func gunzip(compressed []byte) ([]byte, error) {
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(reader)
}
