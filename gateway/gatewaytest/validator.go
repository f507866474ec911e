//go:build openapi

package gatewaytest

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/pb33f/libopenapi"
	validator "github.com/pb33f/libopenapi-validator"
)

// LoadJudge reads an OpenAPI document in YAML or JSON, completes it, and checks it against the OpenAPI schema.
func LoadJudge(file string) (Judge, error) {
	text, err := os.ReadFile(file)
	if err == nil {
		text, err = CompleteDescription(text)
	}
	if err != nil {
		return Judge{}, err
	}
	document, err := libopenapi.NewDocument(text)
	if err != nil {
		return Judge{}, err
	}

	v, errs := validator.NewValidator(document)
	if len(errs) > 0 {
		return Judge{}, errors.Join(errs...)
	}
	if valid, errs := v.ValidateDocument(); !valid {
		return Judge{}, errors.New(fmt.Sprint(errs))
	}

	model, err := document.BuildV3Model()
	if err != nil {
		return Judge{}, err
	}
	statuses := map[string]map[string][]string{}
	parameter := regexp.MustCompile(`\{\w+\}`)
	for path, item := range model.Model.Paths.PathItems.FromOldest() {
		methods := map[string][]string{}
		for method, operation := range item.GetOperations().FromOldest() {
			methods[strings.ToUpper(method)] = slices.Collect(operation.Responses.Codes.KeysFromOldest())
		}
		statuses[parameter.ReplaceAllString(path, "*")] = methods
	}

	validate := func(request *http.Request, response *http.Response) (inResponse, inRequest string) {
		if valid, errs := v.ValidateHttpResponse(request, response); !valid {
			inResponse = fmt.Sprint(errs)
		}
		if valid, errs := v.ValidateHttpRequest(request); !valid {
			inRequest = fmt.Sprint(errs)
		}
		return inResponse, inRequest
	}
	return Judge{statuses: statuses, validate: validate}, nil
}
