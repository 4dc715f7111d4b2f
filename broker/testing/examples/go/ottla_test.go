package shop

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Ottla is a running cluster.
type Ottla struct {
	Bootstrap, Registry, Control string
	// Stop ends the cluster. It fails if a fault never fired.
	Stop     func() error
	messages bytes.Buffer
}

// RunOttla starts a cluster that tests share, as in TestMain. The arguments are options of `ottla test`.
func RunOttla(options ...string) (*Ottla, error) {
	var ottla Ottla
	process := exec.Command(cmp.Or(os.Getenv("OTTLA"), "ottla"), append([]string{"test"}, options...)...)
	process.Stderr = &ottla.messages
	input, inputErr := process.StdinPipe()
	output, outputErr := process.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, process.Start()); err != nil {
		return nil, err
	}
	ottla.Stop = func() error {
		input.Close() // The cluster ends when its standard input closes.
		if err := process.Wait(); err != nil {
			return fmt.Errorf("ottla test failed: %w: %s", err, &ottla.messages)
		}
		return nil
	}
	if err := json.NewDecoder(output).Decode(&ottla); err != nil {
		return nil, errors.Join(err, ottla.Stop())
	}
	return &ottla, nil
}

// StartOttla starts a cluster that ends with its test.
func StartOttla(t testing.TB, options ...string) *Ottla {
	t.Helper()
	ottla, err := RunOttla(options...)
	if err != nil {
		t.Fatalf("ottla test did not start: %v", err)
	}
	t.Cleanup(func() {
		if err := ottla.Stop(); err != nil {
			t.Error(err)
		} else if t.Failed() {
			t.Log(&ottla.messages)
		}
	})
	return ottla
}

// Seeds returns the address of each node.
func (ottla *Ottla) Seeds() []string { return strings.Split(ottla.Bootstrap, ",") }

// Fault applies a line of faults, and ends the test if the line is refused.
func (ottla *Ottla) Fault(t testing.TB, line string) {
	t.Helper()
	response, err := http.Post(ottla.Control+"/faults", "text/plain", strings.NewReader(line))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var body struct{ Error string }
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil {
		t.Fatalf("%s: %v", response.Status, err)
	}
	if response.StatusCode != http.StatusOK {
		t.Fatal(body.Error)
	}
}
