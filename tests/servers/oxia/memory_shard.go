package main

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/oxia-db/oxia/common/compare"
	"github.com/oxia-db/oxia/common/proto"
)

// memoryShard is one shard of splittingServer.
type memoryShard struct {
	low, high uint32
	counter   int64          // the next version or session ID
	records   []memoryRecord // in Oxia's hierarchical order
	sessions  map[int64]*memorySession
}

type memoryRecord struct {
	key, partition string
	value          []byte
	version        *proto.Version // never modified
}

type memorySession struct {
	identity string
	timeout  time.Duration
	deadline time.Time
	links    map[string]bool // the keys that its end deletes
}

func newMemoryShard(low, high uint32) *memoryShard {
	return &memoryShard{low: low, high: high, sessions: map[int64]*memorySession{}}
}

func (s *memoryShard) next() int64 {
	s.counter++
	return s.counter - 1
}

func (s *memoryShard) find(key string) (int, bool) {
	encode := compare.EncoderHierarchical.Encode
	return slices.BinarySearchFunc(s.records, encode(key), func(record memoryRecord, target []byte) int {
		return bytes.Compare(encode(record.key), target)
	})
}

func (s *memoryShard) between(from, to string) []memoryRecord {
	first, _ := s.find(from)
	end, _ := s.find(to)
	return slices.Clone(s.records[first:max(first, end)])
}

func (s *memoryShard) get(request *proto.GetRequest) *proto.GetResponse {
	at, found := s.find(request.Key)
	switch comparison := request.ComparisonType; {
	case comparison == proto.KeyComparisonType_EQUAL && !found:
		at = -1
	case comparison == proto.KeyComparisonType_LOWER, comparison == proto.KeyComparisonType_FLOOR && !found:
		at--
	case comparison == proto.KeyComparisonType_HIGHER && found:
		at++
	}
	if at < 0 || at == len(s.records) {
		return &proto.GetResponse{Status: proto.Status_KEY_NOT_FOUND}
	}
	record := s.records[at]
	response := &proto.GetResponse{Version: record.version}
	if request.IncludeValue {
		response.Value = record.value
	}
	if request.ComparisonType != proto.KeyComparisonType_EQUAL {
		response.Key = &record.key
	}
	return response
}

func (s *memoryShard) nextInSequence(prefix string, deltas []uint64) string {
	last := make([]string, len(deltas))
	if at, _ := s.find(prefix + "."); at > 0 && strings.HasPrefix(s.records[at-1].key, prefix+"-") {
		copy(last, strings.Split(s.records[at-1].key, "-")[1:])
	}
	for i, delta := range deltas {
		sum, _ := strconv.ParseUint(last[i], 10, 64)
		prefix += fmt.Sprintf("-%020d", sum+delta)
	}
	return prefix
}

func (s *memoryShard) put(request *proto.PutRequest) *proto.PutResponse {
	key, response := request.Key, &proto.PutResponse{}
	if len(request.SequenceKeyDelta) > 0 {
		key = s.nextInSequence(key, request.SequenceKeyDelta)
		response.Key = &key
	}
	now := uint64(time.Now().UnixMilli())
	before := &proto.Version{VersionId: -1, CreatedTimestamp: now}
	at, found := s.find(key)
	if found {
		before = s.records[at].version
	}
	if request.ExpectedVersionId != nil && *request.ExpectedVersionId != before.VersionId {
		return &proto.PutResponse{Status: proto.Status_UNEXPECTED_VERSION_ID}
	}
	if request.SessionId != nil && s.sessions[*request.SessionId] == nil {
		return &proto.PutResponse{Status: proto.Status_SESSION_DOES_NOT_EXIST}
	}
	s.delete(key, nil)
	if request.SessionId != nil {
		s.sessions[*request.SessionId].links[key] = true
	}
	response.Version = &proto.Version{
		VersionId: s.next(), CreatedTimestamp: before.CreatedTimestamp, ModifiedTimestamp: now,
		SessionId: request.SessionId, ClientIdentity: request.ClientIdentity,
	}
	s.records = slices.Insert(s.records, at, memoryRecord{key, request.GetPartitionKey(), request.Value, response.Version})
	return response
}

func (s *memoryShard) delete(key string, expected *int64) proto.Status {
	at, found := s.find(key)
	if expected != nil && (!found || *expected != s.records[at].version.VersionId) {
		return proto.Status_UNEXPECTED_VERSION_ID
	}
	if !found {
		return proto.Status_KEY_NOT_FOUND
	}
	if owner := s.records[at].version.SessionId; owner != nil && s.sessions[*owner] != nil {
		delete(s.sessions[*owner].links, key)
	}
	s.records = slices.Delete(s.records, at, at+1)
	return proto.Status_OK
}

func (s *memoryShard) endSession(id int64) {
	for key := range s.sessions[id].links {
		s.delete(key, nil)
	}
	delete(s.sessions, id)
}
