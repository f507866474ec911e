package sink

import (
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// startMonitored starts a sink that serves its metrics, and returns its URL once it is ready.
func (r rig) startMonitored() string {
	r.config.MetricsListen = "127.0.0.1:0"
	r.start()
	r.awaitLog("/readyz on ")

	url := "http://" + regexp.MustCompile(`/readyz on (\S+)`).FindStringSubmatch(r.log.String())[1]
	r.awaitPage(url+"/readyz", http.StatusOK, `{"ready":true}`)

	return url
}

// awaitPage waits until a page has a status and contains a text, and returns the page.
func (r rig) awaitPage(url string, status int, text string) (page string) {
	r.t.Helper()
	r.await(text+" at "+url, func() bool {
		response, err := http.Get(url)
		if err != nil {
			r.t.Fatal(err)
		}
		defer response.Body.Close()

		body, _ := io.ReadAll(response.Body)
		page = string(body)
		return response.StatusCode == status && strings.Contains(page, text)
	})

	return page
}

func TestStuckSinkNamesTheBrokersError(t *testing.T) {
	t.Parallel()
	r := newLossRig(t, "")
	url := r.startMonitored()
	r.awaitPosition(34)

	fault := r.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotEnoughReplicas, Count: -1})
	r.releaseAll()
	r.awaitLog("NOT_ENOUGH_REPLICAS")
	r.awaitPage(url+"/readyz", http.StatusServiceUnavailable, "NOT_ENOUGH_REPLICAS")
	r.awaitPage(url+"/metrics", http.StatusOK, `tandem_sink_up{check="kafka"} 0`)

	fault.Remove()
	r.awaitPage(url+"/readyz", http.StatusOK, `{"ready":true}`)
	r.awaitPage(url+"/metrics", http.StatusOK, "tandem_sink_records_total 300\n")
}

func TestIdleSinkIsNotReadyWithoutKafka(t *testing.T) {
	t.Parallel()
	r := newLossRig(t, "")
	r.config.CheckEvery = 100 * time.Millisecond
	url := r.startMonitored()
	r.awaitPosition(34)

	fault := r.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.ListOffsets}, Err: kerr.LeaderNotAvailable, Count: -1})
	r.awaitPage(url+"/readyz", http.StatusServiceUnavailable, "LEADER_NOT_AVAILABLE")
	fault.Remove()
	r.awaitPage(url+"/readyz", http.StatusOK, `{"ready":true}`)

	r.cluster.Close()
	r.awaitPage(url+"/readyz", http.StatusServiceUnavailable, "connection refused")
}

func TestReadinessAndMetricsFollowTheFeed(t *testing.T) {
	t.Parallel()
	feed := &script{lines: []string{
		`{"op":"checkpoint","token":"1","complete":true,"caught_up":true,"time":"1970-01-01T00:01:40.500Z"}`,
		`{"op":"checkpoint","token":"2","copying":[1],"unavailable":[1],"time":"1970-01-01T00:01:41.000Z"}`}}
	feed.released.Store(1)
	_, brokers := startFake(t)
	r := newRig(t, feed, brokers)
	url := r.startMonitored()

	feed.released.Store(2)
	r.awaitPage(url+"/readyz", http.StatusServiceUnavailable, "cannot read the shards [1]")
	r.awaitPage(url+"/metrics", http.StatusOK, "tandem_sink_shards_copying 1\n")
	page := r.awaitPage(url+"/metrics", http.StatusOK, "tandem_sink_caught_up_timestamp_seconds 100.5\n")

	manual, err := os.ReadFile("../../docs/feed.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range regexp.MustCompile(`tandem_sink_\w+`).FindAllString(page, -1) {
		if !strings.Contains(string(manual), "`"+name) {
			t.Errorf("docs/feed.md lacks the metric %s", name)
		}
	}
}
