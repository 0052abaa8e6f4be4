package main

import (
	"context"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/oxia-db/oxia/common/hash"
	"github.com/oxia-db/oxia/common/proto"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
)

// splittingServer stores records in memory and splits shards as Oxia 0.17.1 does: a record moves by its partition key,
// its session's link to it moves by the record's key, every session is copied to both new shards, and the old shard is
// gone for good. It starts with shard 0 and has no notifications. Puts of these keys control it:
//
//	split          splits the shard that receives the put
//	expire         ends every session of that shard
//	hide-sessions  makes gets of Oxia's own keys find nothing, as a later release might
type splittingServer struct {
	proto.UnimplementedOxiaClientServer
	address string

	sync.Mutex
	shards       map[int64]*memoryShard
	nextShard    int64
	changed      chan struct{} // closed and replaced by a split
	hideSessions bool
}

func serveSplitting(address string) {
	server := &splittingServer{address: address, nextShard: 1, changed: make(chan struct{})}
	server.shards = map[int64]*memoryShard{0: newMemoryShard(0, math.MaxUint32)}
	listener, err := net.Listen("tcp", address)
	check(err)
	rpc := grpc.NewServer()
	proto.RegisterOxiaClientServer(rpc, server)
	check(rpc.Serve(listener))
}

// on runs the action on a shard, after ending its overdue sessions.
func (s *splittingServer) on(id int64, action func(*memoryShard) error) error {
	s.Lock()
	defer s.Unlock()
	shard := s.shards[id]
	if shard == nil {
		return reason(codes.Aborted, "NODE_IS_NOT_LEADER", nil)
	}
	for id, session := range shard.sessions {
		if time.Now().After(session.deadline) {
			shard.endSession(id)
		}
	}
	return action(shard)
}

func (s *splittingServer) split(id int64) {
	parent := s.shards[id]
	delete(s.shards, id)
	middle := parent.low + (parent.high-parent.low)/2
	for _, child := range []*memoryShard{newMemoryShard(parent.low, middle), newMemoryShard(middle+1, parent.high)} {
		holds := func(name string) bool { return hash.Xxh332(name) >= child.low && hash.Xxh332(name) <= child.high }
		child.counter = parent.counter
		child.records = slices.DeleteFunc(slices.Clone(parent.records), func(r memoryRecord) bool { return !holds(r.partition) })
		for id, session := range parent.sessions {
			links := maps.Clone(session.links)
			maps.DeleteFunc(links, func(key string, _ bool) bool { return !holds(key) })
			child.sessions[id] = &memorySession{session.identity, session.timeout, time.Now().Add(session.timeout), links}
		}
		s.shards[s.nextShard] = child
		s.nextShard++
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *splittingServer) GetShardAssignments(request *proto.ShardAssignmentsRequest, stream proto.OxiaClient_GetShardAssignmentsServer) error {
	for {
		namespace := &proto.NamespaceShardsAssignment{ShardKeyRouter: proto.ShardKeyRouter_XXHASH3}
		s.Lock()
		for id, shard := range s.shards {
			hashes := &proto.Int32HashRange{MinHashInclusive: shard.low, MaxHashInclusive: shard.high}
			boundaries := &proto.ShardAssignment_Int32HashRange{Int32HashRange: hashes}
			namespace.Assignments = append(namespace.Assignments, &proto.ShardAssignment{Shard: id, Leader: s.address, ShardBoundaries: boundaries})
		}
		changed := s.changed
		s.Unlock()
		_ = stream.Send(&proto.ShardAssignments{Namespaces: map[string]*proto.NamespaceShardsAssignment{request.Namespace: namespace}})
		select {
		case <-changed:
		case <-stream.Context().Done():
			return nil
		}
	}
}

func (s *splittingServer) WriteStream(stream proto.OxiaClient_WriteStreamServer) error {
	id, err := strconv.ParseInt(metadata.ValueFromIncomingContext(stream.Context(), "shard-id")[0], 10, 64)
	check(err)
	for {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		response := &proto.WriteResponse{}
		err = s.on(id, func(shard *memoryShard) error {
			for _, put := range request.Puts {
				response.Puts = append(response.Puts, s.put(id, shard, put))
			}
			for _, one := range request.Deletes {
				response.Deletes = append(response.Deletes, &proto.DeleteResponse{Status: shard.delete(one.Key, one.ExpectedVersionId)})
			}
			for _, keys := range request.DeleteRanges {
				for _, record := range shard.between(keys.StartInclusive, keys.EndExclusive) {
					shard.delete(record.key, nil)
				}
				response.DeleteRanges = append(response.DeleteRanges, &proto.DeleteRangeResponse{})
			}
			return nil
		})
		if err == nil {
			err = stream.Send(response)
		}
		if err != nil {
			return err
		}
	}
}

func (s *splittingServer) put(id int64, shard *memoryShard, put *proto.PutRequest) *proto.PutResponse {
	switch put.Key {
	case "split":
		// After the response, which would otherwise race with the new assignments.
		time.AfterFunc(50*time.Millisecond, func() { _ = s.on(id, func(*memoryShard) error { s.split(id); return nil }) })
	case "expire":
		for session := range shard.sessions {
			shard.endSession(session)
		}
	case "hide-sessions":
		s.hideSessions = true
	default:
		return shard.put(put)
	}
	return &proto.PutResponse{Version: &proto.Version{}}
}

func (s *splittingServer) Read(request *proto.ReadRequest, stream proto.OxiaClient_ReadServer) error {
	response := &proto.ReadResponse{}
	err := s.on(request.GetShard(), func(shard *memoryShard) error {
		for _, get := range request.Gets {
			found := shard.get(get)
			var id int64
			if _, err := fmt.Sscanf(get.Key, "__oxia/session/%016x", &id); err == nil && shard.sessions[id] != nil && !s.hideSessions {
				found = &proto.GetResponse{Version: &proto.Version{}, Value: []byte(shard.sessions[id].identity)}
			}
			response.Gets = append(response.Gets, found)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return stream.Send(response)
}

func (s *splittingServer) scan(id int64, from, to string) (records []memoryRecord, err error) {
	err = s.on(id, func(shard *memoryShard) error {
		records = shard.between(from, to)
		return nil
	})
	return records, err
}

func (s *splittingServer) List(request *proto.ListRequest, stream proto.OxiaClient_ListServer) error {
	records, err := s.scan(request.GetShard(), request.StartInclusive, request.EndExclusive)
	if err != nil {
		return err
	}
	response := &proto.ListResponse{}
	for _, record := range records {
		response.Keys = append(response.Keys, record.key)
	}
	return stream.Send(response)
}

func (s *splittingServer) RangeScan(request *proto.RangeScanRequest, stream proto.OxiaClient_RangeScanServer) error {
	records, err := s.scan(request.GetShard(), request.StartInclusive, request.EndExclusive)
	if err != nil {
		return err
	}
	response := &proto.RangeScanResponse{}
	for _, record := range records {
		response.Records = append(response.Records, &proto.GetResponse{Key: &record.key, Value: record.value, Version: record.version})
	}
	return stream.Send(response)
}

func (*splittingServer) GetNotifications(*proto.NotificationsRequest, proto.OxiaClient_GetNotificationsServer) error {
	return reason(codes.FailedPrecondition, "NOTIFICATIONS_NOT_ENABLED", nil)
}

func (s *splittingServer) CreateSession(_ context.Context, request *proto.CreateSessionRequest) (*proto.CreateSessionResponse, error) {
	response := &proto.CreateSessionResponse{}
	return response, s.on(request.Shard, func(shard *memoryShard) error {
		timeout := time.Duration(request.SessionTimeoutMs) * time.Millisecond
		response.SessionId = shard.next()
		shard.sessions[response.SessionId] = &memorySession{request.ClientIdentity, timeout, time.Now().Add(timeout), map[string]bool{}}
		return nil
	})
}

func (s *splittingServer) onSession(shard, id int64, action func(*memoryShard, *memorySession)) error {
	return s.on(shard, func(shard *memoryShard) error {
		if shard.sessions[id] == nil {
			return reason(codes.NotFound, "SESSION_NOT_FOUND", nil)
		}
		action(shard, shard.sessions[id])
		return nil
	})
}

func (s *splittingServer) KeepAlive(_ context.Context, request *proto.SessionHeartbeat) (*proto.KeepAliveResponse, error) {
	return &proto.KeepAliveResponse{}, s.onSession(request.Shard, request.SessionId, func(_ *memoryShard, session *memorySession) {
		session.deadline = time.Now().Add(session.timeout)
	})
}

func (s *splittingServer) CloseSession(_ context.Context, request *proto.CloseSessionRequest) (*proto.CloseSessionResponse, error) {
	return &proto.CloseSessionResponse{}, s.onSession(request.Shard, request.SessionId, func(shard *memoryShard, _ *memorySession) {
		shard.endSession(request.SessionId)
	})
}
