package client

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"tandem/gateway/api"
)

// Status asks a gateway for its overview, and returns it as text, too.
func Status(c Client) (string, api.Overview, error) {
	o := api.Overview{}
	answer, err := c.http.Get(c.base + "/status")
	if err != nil {
		return "", o, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, MaxResponseBytes))
	if err == nil {
		err = json.Unmarshal(text, &o)
	}
	if err == nil && o.Health == "" {
		err = errors.New("what answers there is no gateway, or one of another version")
	}
	return string(text), o, err
}

// Purge sends one PUT /purge/{id}.
func Purge(c Client, id string) (api.ClusterPurge, error) {
	result := api.ClusterPurge{}

	request, err := http.NewRequest(http.MethodPut, c.base+"/purge/"+id, nil)
	if err != nil {
		return result, err
	}

	response, err := c.http.Do(request)
	if err != nil {
		return result, err
	}
	defer response.Body.Close()

	err = json.NewDecoder(io.LimitReader(response.Body, MaxResponseBytes)).Decode(&result)
	if err != nil || len(result.Nodes) == 0 {
		return result, errors.New("the response is not that of a gateway")
	}

	return result, nil
}
