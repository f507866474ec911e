package userfile

import (
	"strings"
	"testing"
)

func TestOnlyAPartOfAListIsCalledSo(t *testing.T) {
	for file, says := range map[string]string{
		`{"page":1,"perPage":2,"totalItems":250,"totalPages":125,"items":LIST}`:       "2 of 250 users",
		`{"start":0,"limit":2,"users":LIST,"total":"3"}`:                              "2 of 3 users",
		`{"data":LIST,"total_count":9}`:                                               "2 of 9 users",
		`{"totalResults":9,"startIndex":1,"Resources":LIST}`:                          "2 of 9 users",
		`{"count":9,"next":null,"previous":"u","results":LIST}`:                       "2 of 9 users",
		`{"_embedded":{"users":LIST},"page":{"totalElements":9}}`:                     "2 of 9 users",
		`{"users":[],"total":9}`:                                                      "0 of 9 users",
		`{"data":LIST,"meta":{"pagination":{"pageCount":3}}}`:                         "1 of 3 pages",
		`{"Users":LIST,"PaginationToken":"t"}`:                                        "later page",
		`{"users":LIST,"nextPageToken":"t"} {"users":LIST,"nextPageToken":"u"}`:       "later page",
		`{"users":LIST,"nextPage":2}`:                                                 "later page",
		`{"@odata.nextLink":"u","value":LIST}`:                                        "later page",
		`{"count":2,"data":LIST,"links":{"next":{"href":"u"}}}`:                       "later page",
		`{"data":{"users":{"nodes":LIST,"pageInfo":{"hasNextPage":true}}}}`:           "later page",
		`{"members":LIST,"response_metadata":{"next_cursor":"c"}}`:                    "later page",
		`{"next":null,"previous":"u","results":LIST}`:                                 "earlier page",
		`{"content":LIST,"last":false,"first":true,"number":0}`:                       "later page",
		`{"content":LIST,"last":true,"first":false,"number":1}`:                       "earlier page",
		`{"values":LIST,"isLast":false}`:                                              "later page",
		`{"data":LIST,"info":{"page":1,"more_records":true}}`:                         "later page",
		`{"users":LIST,"meta":{"after_cursor":"x"},"end_of_stream":false}`:            "later page",
		`{"users":LIST,"meta":{"after_cursor":"x"},"end_of_stream":true}`:             "",
		`{"content":LIST,"last":true,"first":true,"number":0}`:                        "",
		`{"values":LIST,"isLast":false} {"values":LIST,"isLast":true}`:                "",
		`{"data":LIST,"info":{"more_records":false},"links":{"last":"u"}}`:            "",
		`{"page":2,"totalItems":-1,"items":LIST}`:                                     "earlier page",
		`{"page":1,"perPage":30,"totalItems":2,"totalPages":1,"items":LIST}`:          "",
		`{"page":1,"totalItems":-1,"totalPages":-1,"items":LIST}`:                     "",
		`{"NextToken":"","Users":LIST,"next":null,"next_cursor":0,"limit":50}`:        "",
		`{"users":LIST,"total":2,"nextPageToken":"t"}`:                                "",
		`{"users":LIST,"links":{"next":"u"},"meta":{"has_more":false}}`:               "",
		`{"users":LIST,"next":3,"nextId":3,"stats":{"total":9},"posts":{"count":9}}`:  "",
		`{"users":LIST,"orders":[{"total":9,"next":"u"}]}`:                            "",
		`{"users":LIST,"NextToken":"t"} {"users":LIST}`:                               "",
		`{"count":4,"previous":"u","users":LIST} {"count":4,"next":"u","users":LIST}`: "",
		`{"id":"a","name":"n","email":"e","group":1,"total":9,"next":"u"}`:            "",
	} {
		file = replace(file, "LIST", "["+first+","+second+"]")
		got := readText(t, file, Options{})
		_, failure, _ := strings.Cut(got.said, "error: ")
		if len(got.users) != strings.Count(file, `"email"`) || !strings.Contains(failure, says) || (says == "") != (failure == "") {
			t.Errorf("%s: want %q, got %+v", file, says, got)
		}
		if got := readText(t, file, Options{Partial: true}); strings.Contains(got.said, "error") {
			t.Errorf("%s with --partial: %s", file, got.said)
		}
	}
}
