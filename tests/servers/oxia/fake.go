package main

import (
	"context"
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"sync"

	"github.com/oxia-db/oxia/common/proto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// fakeCluster imitates what Oxia 0.17 adds for clients: ErrorInfo reasons, leader hints, the authority check and splits.
// Its assignments list the follower, so only hints lead to the leader, except in the namespace "direct". Each
// subscription of the namespace "starting" fails once. It stores nothing: every get returns the number of puts so far,
// and a put's key selects what happens to it:
//
//	lost       counted; the stream ends with RESOURCE_UNAVAILABLE
//	reset      counted; the stream ends with a bare UNAVAILABLE, as from a proxy
//	garbled    counted; the response has no result
//	newstatus  refused with a status that 0.15 does not have
//	split      shard 5 is replaced by shards 6 and 7
//	notify     enables notifications, for one subscriber
//	held/N     its notification waits for the next commit, as after the lost wake-up of Oxia 0.15 to 0.17
//
// Gets of "omitted", "newstatus", "unversioned" and "garbled", a put of "unversioned", every scan and the assignments
// of the namespace "badleader" get malformed responses.
type fakeCluster struct {
	follower, leader string
	split            chan struct{}
	notifications    chan *proto.NotificationBatch

	sync.Mutex
	puts      int
	started   bool
	notifying bool
	held      *proto.NotificationBatch
}

type fakeNode struct {
	proto.UnimplementedOxiaClientServer
	*fakeCluster
	address string
}

func serveFake(follower, leader string) {
	cluster := &fakeCluster{follower: follower, leader: leader, split: make(chan struct{})}
	cluster.notifications = make(chan *proto.NotificationBatch, 16)
	for _, address := range []string{leader, follower} {
		listener, err := net.Listen("tcp", address)
		check(err)
		server := grpc.NewServer()
		proto.RegisterOxiaClientServer(server, &fakeNode{fakeCluster: cluster, address: address})
		go func() { check(server.Serve(listener)) }()
	}
	select {}
}

func reason(code codes.Code, name string, details map[string]string) error {
	result, err := status.New(code, "fake").WithDetails(&errdetails.ErrorInfo{Domain: "oxia.io", Reason: name, Metadata: details})
	check(err)
	return result.Err()
}

func (n *fakeNode) checkLeader(shard string) error {
	if n.address == n.leader {
		return nil
	}
	return reason(codes.Aborted, "NODE_IS_NOT_LEADER", map[string]string{"shard": shard, "leader": n.leader})
}

func (n *fakeNode) GetShardAssignments(request *proto.ShardAssignmentsRequest, stream proto.OxiaClient_GetShardAssignmentsServer) error {
	if metadata.ValueFromIncomingContext(stream.Context(), ":authority")[0] != n.address {
		return status.Error(codes.PermissionDenied, "unexpected authority")
	}
	leader := n.follower
	switch request.Namespace {
	case "default":
	case "direct":
		leader = n.leader
	case "badleader":
		leader = "no address"
	case "starting":
		n.Lock()
		n.started = !n.started
		wait := n.started
		n.Unlock()
		if wait {
			return reason(codes.Unavailable, "NOT_INITIALIZED", nil)
		}
	default:
		return reason(codes.NotFound, "NAMESPACE_NOT_FOUND", nil)
	}
	shard := func(id int64, low, high uint32) *proto.ShardAssignment {
		hashes := &proto.Int32HashRange{MinHashInclusive: low, MaxHashInclusive: high}
		return &proto.ShardAssignment{Shard: id, Leader: leader, ShardBoundaries: &proto.ShardAssignment_Int32HashRange{Int32HashRange: hashes}}
	}
	send := func(shards ...*proto.ShardAssignment) {
		namespace := &proto.NamespaceShardsAssignment{Assignments: shards, ShardKeyRouter: proto.ShardKeyRouter_XXHASH3}
		_ = stream.Send(&proto.ShardAssignments{Namespaces: map[string]*proto.NamespaceShardsAssignment{request.Namespace: namespace}})
	}
	// After the split this is outdated, as on a server that lags behind.
	send(shard(5, 0, math.MaxUint32))
	select {
	case <-n.split:
		send(shard(7, 1<<31, math.MaxUint32), shard(6, 0, 1<<31-1))
	case <-stream.Context().Done():
	}
	<-stream.Context().Done()
	return nil
}

func (n *fakeNode) WriteStream(stream proto.OxiaClient_WriteStreamServer) error {
	if err := n.checkLeader(metadata.ValueFromIncomingContext(stream.Context(), "shard-id")[0]); err != nil {
		return err
	}
	for {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		response := &proto.WriteResponse{}
		for _, put := range request.Puts {
			if put.Key == "newstatus" {
				response.Puts = append(response.Puts, &proto.PutResponse{Status: 4})
				continue
			}
			n.Lock()
			n.puts++
			n.Unlock()
			switch put.Key {
			case "lost":
				return reason(codes.Unavailable, "RESOURCE_UNAVAILABLE", nil)
			case "reset":
				return status.Error(codes.Unavailable, "upstream reset")
			case "garbled":
				continue
			case "unversioned":
				response.Puts = append(response.Puts, &proto.PutResponse{})
				continue
			case "split":
				close(n.split)
			}
			response.Puts = append(response.Puts, &proto.PutResponse{Version: &proto.Version{}})
		}
		n.commit(request)
		if err := stream.Send(response); err != nil {
			return err
		}
	}
}

func (c *fakeCluster) commit(request *proto.WriteRequest) {
	c.Lock()
	defer c.Unlock()
	if c.held != nil {
		c.notifications <- c.held
		c.held = nil
	}
	for _, put := range request.Puts {
		c.notifying = c.notifying || put.Key == "notify"
		if strings.HasPrefix(put.Key, "held/") {
			c.held = &proto.NotificationBatch{Notifications: map[string]*proto.Notification{put.Key: {}}}
		}
	}
}

func (n *fakeNode) Read(request *proto.ReadRequest, stream proto.OxiaClient_ReadServer) error {
	if err := n.checkLeader(fmt.Sprint(request.GetShard())); err != nil {
		return err
	}
	n.Lock()
	defer n.Unlock()
	response := &proto.ReadResponse{}
	for _, get := range request.Gets {
		result := &proto.GetResponse{Version: &proto.Version{}, Value: []byte(strconv.Itoa(n.puts))}
		switch get.Key {
		case "omitted":
			continue
		case "newstatus":
			result.Status = 4
		case "unversioned":
			result.Version = nil
		case "garbled":
			result.ProtoReflect().SetUnknown([]byte{0x7a, 0x7f}) // a field that is longer than its message
		}
		response.Gets = append(response.Gets, result)
	}
	return stream.Send(response)
}

func (*fakeNode) RangeScan(_ *proto.RangeScanRequest, stream proto.OxiaClient_RangeScanServer) error {
	return stream.Send(&proto.RangeScanResponse{Records: []*proto.GetResponse{{Status: proto.Status_KEY_NOT_FOUND}}})
}

func (n *fakeNode) GetNotifications(_ *proto.NotificationsRequest, stream proto.OxiaClient_GetNotificationsServer) error {
	n.Lock()
	notifying := n.notifying
	n.Unlock()
	if !notifying {
		return reason(codes.FailedPrecondition, "NOTIFICATIONS_NOT_ENABLED", nil)
	}
	for batch := new(proto.NotificationBatch); ; {
		if err := stream.Send(batch); err != nil {
			return err
		}
		select {
		case batch = <-n.notifications:
		case <-stream.Context().Done():
			return nil
		}
	}
}

func (*fakeNode) CreateSession(context.Context, *proto.CreateSessionRequest) (*proto.CreateSessionResponse, error) {
	return &proto.CreateSessionResponse{}, nil
}

func (*fakeNode) KeepAlive(context.Context, *proto.SessionHeartbeat) (*proto.KeepAliveResponse, error) {
	return nil, reason(codes.NotFound, "SESSION_NOT_FOUND", nil)
}

func (*fakeNode) CloseSession(context.Context, *proto.CloseSessionRequest) (*proto.CloseSessionResponse, error) {
	return nil, reason(codes.NotFound, "SESSION_NOT_FOUND", nil)
}
