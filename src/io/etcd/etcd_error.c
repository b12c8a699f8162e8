/* etcd_error.c - what etcd's errors mean for who asked: begin again, ask another endpoint, or it is no use.
 *
 * The codes and words are those of etcd's rpctypes. The gateway passes them on as JSON with "code", and within a
 * stream, where HTTP's status is 200 by then, with "grpc_code". What its HTTP server says itself is plain text. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "etcd_private.h"

#define SHOWN_MAX 160 /* of a text that is not JSON */

/* gRPC's status codes. */
enum {
	GRPC_INVALID_ARGUMENT = 3,
	GRPC_NOT_FOUND = 5,
	GRPC_PERMISSION_DENIED = 7,
	GRPC_RESOURCE_EXHAUSTED = 8,
	GRPC_FAILED_PRECONDITION = 9,
	GRPC_OUT_OF_RANGE = 11,
	GRPC_DATA_LOSS = 15,
	GRPC_UNAUTHENTICATED = 16,
};

void etcd_forget_token(struct etcd *e)
{
	e->wants_login = e->user != NULL;
	e->is_open = false;
	free(e->token);
	e->token = NULL;
}

static bool says(const char *text, const char *words)
{
	return strstr(text, words) != NULL;
}

enum etcd_result etcd_error(struct etcd *e, long status, const json_t *answer, struct fault *why)
{
	const char *text = json_string_value(json_object_get(answer, "message"));
	int64_t code = etcd_int(answer, json_object_get(answer, "code") != NULL ? "code" : "grpc_code");

	if (text == NULL)
		text = json_string_value(json_object_get(answer, "error"));
	if (text == NULL)
		text = "no explanation";
	(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s: %s (HTTP %ld)", etcd_endpoint(e), text, status);
	switch (code) {
	case GRPC_NOT_FOUND:
	case GRPC_OUT_OF_RANGE:
		return ETCD_GONE;
	case GRPC_UNAUTHENTICATED:
		etcd_forget_token(e);
		return ETCD_REFUSED;
	case GRPC_INVALID_ARGUMENT:
		/* A token of before users or roles were changed, and none where authentication was switched on since.
		 */
		if (says(text, "revision of auth store is old") || says(text, "user name is empty"))
			etcd_forget_token(e);
		return ETCD_REFUSED;
	case GRPC_RESOURCE_EXHAUSTED:
		/* The other reason is too many requests at that node. */
		if (!says(text, "space exceeded"))
			return ETCD_UNKNOWN;
		(void)fault_set(
			why, FAULT_OPERATOR,
			"etcd at %s: %s: compact and defragment it or raise --quota-backend-bytes, then `etcdctl alarm disarm`",
			etcd_endpoint(e), text);
		return ETCD_FULL;
	case GRPC_FAILED_PRECONDITION:
		return says(text, "not leader") ? ETCD_UNKNOWN : ETCD_REFUSED;
	case GRPC_PERMISSION_DENIED:
	case GRPC_DATA_LOSS:
		return ETCD_REFUSED;
	case 0:
		/* No word of etcd's: a proxy before it, or its HTTP server. */
		return status == 408 || status == 429 || status >= 500 ? ETCD_UNKNOWN : ETCD_REFUSED;
	default:
		/* No leader, a leader that changes, a node that stops or only learns, a time-out inside: another may do
		 * better, and what was asked may yet be done. */
		return ETCD_UNKNOWN;
	}
}

enum etcd_result etcd_not_json(struct etcd *e, long status, struct bytes text, struct fault *why)
{
	struct bytes line = bytes_trim(bytes_sub(text, 0, bytes_find(text, '\n')));

	(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s: HTTP %ld with an answer that is not JSON: \"%.*s\"",
	                etcd_endpoint(e), status, BYTES_FMT(bytes_sub(line, 0, SHOWN_MAX)));
	if (status == 400 && bytes_search(line, BYTES_LIT("CommonName")) < line.n)
		(void)fault_set(
			why, FAULT_OPERATOR,
			"etcd at %s refuses etcd_cert_file, as that certificate has a common name and authentication is on: "
			"use one whose subject has no CN",
			etcd_endpoint(e));
	return ETCD_UNKNOWN;
}
