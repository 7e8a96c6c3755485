package s3

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"
)

// Google Cloud Storage answers the deletion of a missing object with 404.
func TestDeleteMissingObject(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", path.Base(r.URL.Path))
	}))
	defer server.Close()
	s, err := Open(Config{Place: "backups", Endpoint: server.URL, Region: "r", Credentials: &Credentials{AccessKeyID: "a", SecretAccessKey: "b"}})
	if err != nil {
		t.Fatal(err)
	}
	for code, ok := range map[string]bool{"NoSuchKey": true, "NoSuchBucket": false} {
		if err := s.Objects().Delete(t.Context(), code); (err == nil) != ok {
			t.Errorf("%s: %v", code, err)
		}
	}
}
