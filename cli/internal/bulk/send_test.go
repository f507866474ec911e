package bulk

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"tandem/client/httpapi"
)

// sendOverLink sends a full batch to a gateway that stores some bytes a second, and responds with 503 to the lines that
// miss its deadline. It returns the size of each request.
func sendOverLink(t *testing.T, s *Sender, bytesPerSecond int) (sizes []int, total int) {
	const deadline, lineBytes = 5, 16 << 10
	s.post = func(_ httpapi.Client, taken []*Write) error {
		for i, write := range taken {
			write.Status = http.StatusServiceUnavailable
			if (i+1)*lineBytes <= deadline*bytesPerSecond {
				write.State, write.Status = Created, http.StatusCreated
			}
		}
		size := len(taken) * lineBytes
		sizes, total = append(sizes, size), total+size
		time.Sleep(min(time.Duration(size)*time.Second/time.Duration(bytesPerSecond), deadline*time.Second))
		return nil
	}

	var writes []*Write
	for range MaxBatchBytes / lineBytes {
		writes = append(writes, &Write{Body: make([]byte, lineBytes)})
	}
	if err := Send(t.Context(), s, httpapi.Client{}, writes); err != nil {
		t.Fatal(err)
	}

	return sizes, total
}

func TestRequestsAdaptToTheGatewaysLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow, fast = 50 << 10, 100 << 20
		s := NewSender(nil, time.Second, nil)

		if sizes, total := sendOverLink(t, s, slow); total != MaxBatchBytes {
			t.Errorf("a slow link: got requests of %v bytes, want each line once", sizes)
		}

		sendOverLink(t, s, fast)
		sendOverLink(t, s, fast)
		if sizes, _ := sendOverLink(t, s, fast); len(sizes) != 1 {
			t.Errorf("a fast link: got requests of %v bytes, want one", sizes)
		}

		if sizes, total := sendOverLink(t, s, slow); total > 2*MaxBatchBytes {
			t.Errorf("a link that has become slow: got requests of %v bytes, want them to shrink", sizes)
		}
	})
}
