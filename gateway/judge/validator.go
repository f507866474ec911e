//go:build !race && !unjudged

package judge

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

// By returns the judge by the description in a file, YAML or JSON. Errors: the file cannot be read, or is no
// description by the schema of OpenAPI.
func By(file string) (Judge, error) {
	description, err := os.ReadFile(file)
	if err != nil {
		return Judge{}, err
	}
	document, err := libopenapi.NewDocument(description)
	if err != nil {
		return Judge{}, err
	}
	v, errs := validator.NewValidator(document)
	if len(errs) > 0 {
		return Judge{}, errors.Join(errs...)
	}
	if good, errs := v.ValidateDocument(); !good {
		return Judge{}, errors.New(fmt.Sprint(errs))
	}
	model, err := document.BuildV3Model()
	if err != nil {
		return Judge{}, err
	}
	statuses, parameter := map[string]map[string][]string{}, regexp.MustCompile(`\{\w+\}`)
	for path, item := range model.Model.Paths.PathItems.FromOldest() {
		methods := map[string][]string{}
		for method, operation := range item.GetOperations().FromOldest() {
			methods[strings.ToUpper(method)] = slices.Collect(operation.Responses.Codes.KeysFromOldest())
		}
		statuses[parameter.ReplaceAllString(path, "*")] = methods
	}
	return Judge{statuses, func(request *http.Request, response *http.Response) (ofAnswer, ofRequest string) {
		if good, errs := v.ValidateHttpResponse(request, response); !good {
			ofAnswer = fmt.Sprint(errs)
		}
		if good, errs := v.ValidateHttpRequest(request); !good {
			ofRequest = fmt.Sprint(errs)
		}
		return ofAnswer, ofRequest
	}}, nil
}
