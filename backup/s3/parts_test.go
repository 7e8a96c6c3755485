package s3

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
)

// recorder answers requests in memory: these tests open no connection.
type recorder struct {
	hosts []string
	puts  []int64
}

func (r *recorder) RoundTrip(req *http.Request) (*http.Response, error) {
	r.hosts = append(r.hosts, req.URL.Host)
	body := ""
	switch {
	case req.Method == http.MethodPut:
		n, err := io.Copy(io.Discard, req.Body)
		if err != nil {
			return nil, err
		}
		r.puts = append(r.puts, n)
	case req.URL.Query().Has("uploads"):
		body = "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
	default:
		body = "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>"
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Etag": {`"1"`}}, Body: io.NopCloser(strings.NewReader(body)), Request: req}, nil
}

func upload(t *testing.T, host, region string, size int) *recorder {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	r := &recorder{}
	s, err := open(Config{Place: "bucket/mysql", Endpoint: "https://" + host, Region: region}, r)
	if err == nil {
		err = s.put(t.Context(), "file", bytes.NewReader(make([]byte, size)), int64(size), nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestGoogleGetsLargeFilesInParts(t *testing.T) {
	r := upload(t, "storage.googleapis.com", "auto", 2*minPart+5)
	if len(r.puts) != 3 || r.puts[0] != minPart || r.puts[2] != 5 {
		t.Errorf("requests of %v bytes", r.puts)
	}
}

func TestTheConfiguredHostIsAsked(t *testing.T) {
	for host, region := range map[string]string{
		"s3.eu-central-1.amazonaws.com": "eu-central-1", "s3.ap-east-2.amazonaws.com": "ap-east-2", "s3.dualstack.eu-west-1.amazonaws.com": "eu-west-1",
	} {
		if r := upload(t, host, region, 1); len(r.hosts) != 1 || r.hosts[0] != "bucket."+host {
			t.Errorf("%s: asked %v", host, r.hosts)
		}
	}
}
