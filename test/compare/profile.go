package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"
)

// beginProfile writes a profile of the first node's processor time to a file, if the server is profiled. The channel gets the result.
func (s *server) beginProfile(ctx context.Context, file string, d time.Duration) <-chan error {
	done := make(chan error, 1)
	if !s.profiled {
		done <- nil
		return done
	}
	go func() {
		done <- download(ctx, fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", s.httpAddr, max(d/time.Second, 1)), file)
	}()
	return done
}

func download(ctx context.Context, url, file string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("get %s: %s: %.300s", url, response.Status, body)
	}
	return os.WriteFile(file, body, 0o644)
}
