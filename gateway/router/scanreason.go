package router

import (
	"errors"

	"tandem/gateway/api"
)

// ExplainScan sets Result.Scan of a finished job that has scanned, or has refused to. It reads the source and rest of
// the job's last plan, and its indexFailure.
func ExplainScan(_ *Router, j *Job) {
	if j.plan.source == FromScan && errors.Is(j.indexFailure, errUnranked) {
		j.Result.Scan = api.ScanReason{Code: "missing_values", Detail: errUnranked.Error()}
	}
}
