package client

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"tandem/gateway/api"
)

// Status returns the cluster overview, both as raw JSON and decoded.
func Status(c Client) (string, api.Overview, error) {
	o := api.Overview{}
	response, err := c.http.Get(c.base + "/status")
	if err != nil {
		return "", o, err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(io.LimitReader(response.Body, MaxResponseBytes))
	if err == nil {
		err = json.Unmarshal(text, &o)
	}
	if err == nil && o.Health == "" {
		err = errors.New("the server is not a gateway, or runs an incompatible release")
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
		return result, errors.New("the server is not a gateway (--gateway): its response lists no nodes")
	}

	return result, nil
}
