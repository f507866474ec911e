package scratch

import "testing"

const memory = "/dev/shm"

func TestADiskIsPreferred(t *testing.T) {
	other := t.TempDir()
	want := other
	if inMemory, _ := InMemory(other); inMemory {
		want = memory
	}

	if got := firstOnDisk(memory, other+"/missing", other); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := firstOnDisk(memory, other+"/missing"); got != memory {
		t.Errorf("without a disk: got %s, want %s", got, memory)
	}
}

func TestTMPDIRTakesPrecedence(t *testing.T) {
	t.Setenv("TMPDIR", memory)
	if got := Dir(); got != memory {
		t.Errorf("got %s, want %s", got, memory)
	}
}
