//go:build !race && !unjudged

package judge

import (
	"errors"
	"fmt"
	"net/http"
	"os"

	"github.com/pb33f/libopenapi"
	validator "github.com/pb33f/libopenapi-validator"
)

// By returns the judge by the description in a file, YAML or JSON. Errors: the file cannot be read, or is no
// description by the schema of OpenAPI.
func By(file string) (Judge, error) {
	description, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	document, err := libopenapi.NewDocument(description)
	if err != nil {
		return nil, err
	}
	v, errs := validator.NewValidator(document)
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	if good, errs := v.ValidateDocument(); !good {
		return nil, errors.New(fmt.Sprint(errs))
	}
	return func(request *http.Request, response *http.Response) (ofAnswer, ofRequest string) {
		if good, errs := v.ValidateHttpResponse(request, response); !good {
			ofAnswer = fmt.Sprint(errs)
		}
		if good, errs := v.ValidateHttpRequest(request); !good {
			ofRequest = fmt.Sprint(errs)
		}
		return ofAnswer, ofRequest
	}, nil
}
