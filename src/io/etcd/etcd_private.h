/* etcd_private.h - private to etcd/. */
#ifndef ROOST_ETCD_PRIVATE_H
#define ROOST_ETCD_PRIVATE_H

#include <jansson.h>

#include "etcd.h"
#include "http_client.h"

/* Longest answer, or line of a watch. */
#define ETCD_ANSWER_MAX (256u << 20)

struct etcd {
	struct http_client *http;
	char *endpoints[ETCD_ENDPOINTS_MAX];
	size_t endpoint_count, at; /* AT is in use */
	char *ca_file, *cert_file, *key_file, *user, *password;
	uint64_t timeout_ms;
	char *token;      /* of the present login; NULL: none */
	bool is_open;     /* authentication was not enabled when we last tried to log in */
	bool wants_login; /* what was refused may be allowed with a new token */
	struct etcd_history history;
};

/* POST BODY to PATH ("/v3/kv/txn") and parse the answer; the caller json_decref()s *ANSWER_R. Endpoints are tried in
 * turn, each once: after the first that may have got a write (IS_WRITE), no other. */
enum etcd_result etcd_call(struct etcd *e, const char *path, struct bytes body, bool is_write, json_t **answer_r,
                           struct fault *why);
/* POST to PATH at the present endpoint, or GET it if there is no body. REQUEST holds the body and any further options;
 * this adds the address, the token, TLS and the limits. The result is that of http_client_send(). */
bool etcd_post(struct etcd *e, const char *path, struct http_request request, struct http_response *response_r);
/* Have a token where there is a user. */
enum etcd_result etcd_login(struct etcd *e, struct fault *why);
/* Have a new token before the next call. */
void etcd_forget_token(struct etcd *e);
/* What an answer that is an error says: GONE, FULL, REFUSED (with wants_login: a new token may help), or UNKNOWN where
 * another endpoint may do better. */
enum etcd_result etcd_error(struct etcd *e, long status, const json_t *answer, struct fault *why);
/* The same of an answer that is no JSON. */
enum etcd_result etcd_not_json(struct etcd *e, long status, struct bytes text, struct fault *why);

/* What the answers to a transaction and to a range say, and a line of a watch; for their results see etcd.h. */
enum etcd_result etcd_take_txn(struct etcd *e, const json_t *answer, int64_t *revision_r, etcd_pair_fn *fn, void *arg,
                               struct fault *why);
enum etcd_result etcd_take_range(struct etcd *e, const json_t *answer, int64_t *revision, etcd_pair_fn *fn, void *arg,
                                 bool *more_r, struct fault *why);
enum etcd_result etcd_take_line(struct etcd *e, const struct etcd_watch *w, struct bytes line, struct fault *why);

/* A member of an object: etcd writes 64-bit numbers as strings and leaves out what is zero. */
int64_t etcd_int(const json_t *object, const char *key);
/* Append what the base64 string KEY of OBJECT encodes; false: it is no base64. */
bool etcd_bytes(const json_t *object, const char *key, struct buffer *to);
/* Append ,"KEY":"BASE64". */
void etcd_add_bytes(struct buffer *to, const char *key, struct bytes value);
/* Append ,"KEY":"N". */
void etcd_add_int(struct buffer *to, const char *key, int64_t value);

#endif
