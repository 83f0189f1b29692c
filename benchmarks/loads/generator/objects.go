package main

// The objects are synthetic. Like an API server's, they mix field names that all share, settings that the pods of one
// deployment share, and identifiers that are random. objects_test.go checks their sizes and how far they compress.

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strings"
)

const podsPerDeployment = 10

var words = strings.Fields(`account address agent backend batch billing broker bucket cache cart catalog checkout client
	cluster collector config consumer database debug domain enabled endpoint exporter feature flush format gateway group
	heap host identity index ingest interval inventory kafka ledger level limit listen locale logging mail metrics mode
	notify order partition password payment policy pool postgres prefix profile proxy queue ratio redis region replica
	report retry sample schema search secret session shard shipping storage stream tenant thread timeout token topic
	tracing upload upstream version window worker zone`)

// In a template, $ stands for a name, # for 16 hexadecimal digits, and ? for 8 bytes that differ in every version.
const (
	podHead = `k8s v1 Pod $-# $ ## ? app.kubernetes.io/name $ app.kubernetes.io/part-of $ pod-template-hash # ` +
		`checksum/config #### prometheus.io/scrape true ReplicaSet $-# ## apps/v1 kube-controller-manager Update v1 ? ` +
		`FieldsV1 {"f:metadata":{"f:annotations":{".":{},"f:checksum/config":{},"f:prometheus.io/scrape":{}},` +
		`"f:generateName":{},"f:labels":{".":{},"f:app.kubernetes.io/name":{},"f:app.kubernetes.io/part-of":{},` +
		`"f:pod-template-hash":{}},"f:ownerReferences":{".":{},"k:{\"uid\":\"##\"}":{}}},"f:spec":{"f:dnsPolicy":{},` +
		`"f:enableServiceLinks":{},"f:restartPolicy":{},"f:schedulerName":{},"f:securityContext":{},` +
		`"f:terminationGracePeriodSeconds":{},"f:containers":{ kube-api-access-# token kube-root-ca.crt ca.crt ` +
		`metadata.namespace Always ClusterFirst default-scheduler node.kubernetes.io/not-ready Exists NoExecute ` +
		`node.kubernetes.io/unreachable Exists NoExecute PreemptLowerPriority `
	podContainer = `"k:{\"name\":\"$\"}":{".":{},"f:image":{},"f:imagePullPolicy":{},"f:name":{},"f:readinessProbe":` +
		`{".":{},"f:failureThreshold":{},"f:httpGet":{".":{},"f:path":{},"f:port":{},"f:scheme":{}},"f:periodSeconds":{}},` +
		`"f:resources":{".":{},"f:limits":{".":{},"f:memory":{}},"f:requests":{".":{},"f:cpu":{},"f:memory":{}}},` +
		`"f:terminationMessagePath":{},"f:terminationMessagePolicy":{}} registry.example.com/$@sha256:#### --$=$ ` +
		`cpu 250m memory 512Mi /healthz /var/run/secrets/kubernetes.io/serviceaccount /dev/termination-log IfNotPresent `
	podVariable  = `"k:{\"name\":\"$\"}":{".":{},"f:name":{},"f:value":{}}, $ $ `
	podCondition = `"k:{\"type\":\"$\"}":{".":{},"f:lastProbeTime":{},"f:lastTransitionTime":{},"f:status":{},"f:type":{}}, True ? `
	podStatus    = `kubelet Update v1 ? FieldsV1 {"f:status":{"f:containerStatuses":{},"f:hostIP":{},"f:phase":{},` +
		`"f:podIP":{},"f:startTime":{}}} ## node-# Running Burstable ? containerd://#### ? containerd://#### ?`
	nodeLease = `k8s coordination.k8s.io/v1 Lease node-#.compute.internal kube-node-lease ## # Node ` +
		`node-#.compute.internal ## v1 kubelet Update coordination.k8s.io/v1 ? FieldsV1 {"f:metadata":{"f:ownerReferences":` +
		`{".":{},"k:{\"uid\":\"##\"}":{}}},"f:spec":{"f:holderIdentity":{},"f:leaseDurationSeconds":{},"f:renewTime":{}}} ` +
		`node-#.compute.internal ?`
	event = `k8s v1 Event $-#.?? $ ???? kubelet Update v1 ? FieldsV1 {"f:count":{},"f:firstTimestamp":{},` +
		`"f:involvedObject":{},"f:lastTimestamp":{},"f:message":{},"f:reason":{},"f:reportingComponent":{},` +
		`"f:reportingInstance":{},"f:source":{"f:component":{},"f:host":{}},"f:type":{}} Pod $ $-# ## v1 spec.containers{$} ` +
		`Pulled Container image "registry.example.com/$@sha256:####" already present on machine kubelet node-# ?? Normal`
)

var podSpec = podHead + strings.Repeat(podContainer+strings.Repeat(podVariable, 13), 2) + strings.Repeat(podCondition, 5)

// expand appends the template to value. One seed always gives the same names and digits.
func expand(value []byte, template string, seed int) []byte {
	random := rand.New(rand.NewPCG(uint64(seed), uint64(len(template))))
	for {
		at := strings.IndexAny(template, "$#?")
		if at < 0 {
			return append(value, template...)
		}
		value = append(value, template[:at]...)
		switch template[at] {
		case '$':
			value = append(append(value, words[random.IntN(len(words))]...), '-')
			value = append(value, words[random.IntN(len(words))]...)
		case '#':
			value = hex.AppendEncode(value, binary.BigEndian.AppendUint64(make([]byte, 0, 8), random.Uint64()))
		default:
			value = binary.BigEndian.AppendUint64(value, rand.Uint64())
		}
		template = template[at+1:]
	}
}

func stored(value []byte) []byte {
	for i := 0; *opaque && i+8 <= len(value); i += 8 {
		binary.BigEndian.PutUint64(value[i:], rand.Uint64())
	}
	return value
}

func podName(pod int) string {
	return fmt.Sprintf("%s-%d", expand(nil, "$-#", pod/podsPerDeployment), pod%podsPerDeployment)
}

func podValue(pod int) []byte {
	return stored(expand(expand(make([]byte, 0, 6500), podSpec, pod/podsPerDeployment), podStatus, pod))
}

func nodeLeaseValue(node int) []byte { return stored(expand(nil, nodeLease, node)) }
func eventValue(pod int) []byte      { return stored(expand(nil, event, pod)) }
