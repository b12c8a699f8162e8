/* story_http.c - searches one daemon's record with POST /trace (docs/internals/formats.md "Trace record").
 *
 * The first request has neither credentials nor terms. They are sent only after the daemon has asked for them, so they
 * never reach an older daemon, another program on that port, or a connection that the daemon finds insecure. */
#include "story.h"

#include <stdlib.h>

#include "admin.h"
#include "alloc.h"
#include "http_client.h"
#include "http_head.h"
#include "imap_admin.h"

/* With HAS_TERMS false, the request is the anonymous one. */
static void post_trace(const struct story_host *h, bool has_terms, struct http_response *response_r)
{
	const char *address = h->node->at.at[SERVICE_ADMIN];
	const struct client_stream_options admin = imap_admin_options(h->story->config, address);
	const bool is_tls = h->protocol == STORY_HTTPS;
	char *url = must_printf("%s://%s/trace", is_tls ? "https" : "http", address);
	char *act_as = admin.authzid != NULL ? must_printf("Roost-Act-As: %s", admin.authzid) : NULL;
	struct http_request request = { .url = url,
		                        .headers = { "Content-Type: text/plain", act_as },
		                        .tls = admin.tls,
		                        .tunnel = is_tls ? ADMIN_TRACE_TUNNEL : NULL,
		                        .is_post = true,
		                        .timeout_ms = has_terms ? admin.idle_timeout_ms : STORY_CONNECT_MS,
		                        .connect_timeout_ms = STORY_CONNECT_MS,
		                        .max_body = STORY_MAX_ANSWER };

	if (has_terms) {
		request.user = admin.user;
		request.password = admin.password;
		request.body = buffer_bytes(&h->story->terms);
		request.waits_for_continue = true;
	}
	(void)http_client_send(NULL, &request, response_r);
	free(act_as);
	free(url);
}

static bool explain_trace_failure(struct story_host *h, const struct http_response *r)
{
	const char *address = h->node->at.at[SERVICE_ADMIN];
	const struct bytes body = buffer_bytes(&r->body);

	if (r->tunnel_status == 403)
		return fault_set(&h->why, FAULT_OPERATOR, "%s offers no TLS", address);
	if (r->result == HTTP_TIMED_OUT)
		return fault_set(&h->why, FAULT_TRANSIENT, "%s did not answer in time", address);
	if (r->result != HTTP_ANSWERED)
		return fault_set(&h->why, FAULT_TRANSIENT, "%s: %s", address, r->detail);
	if (r->status == 401 && config_is_set(h->story->config, "mupdate_authzid"))
		return fault_set(&h->why, FAULT_OPERATOR,
		                 "%s does not let this frontend act as an administrator, as earlier "
		                 "releases never do; run `roost trace` with an administrator's configuration",
		                 address);
	if (r->status == 400 && h->story->user.n + h->story->sender.n > 0)
		return fault_set(&h->why, FAULT_OPERATOR, "its version cannot search by user or sender");
	if (body.n == 0 || r->status == 200)
		return fault_set(&h->why, FAULT_TRANSIENT, "%s: unexpected response, HTTP %ld", address, r->status);
	return fault_set(&h->why, FAULT_TRANSIENT, "%s says: %.*s", address, BYTES_FMT(bytes_trim(body)));
}

bool story_choose_protocol(struct story_host *h)
{
	const bool is_plain = imap_admin_options(h->story->config, h->node->at.at[SERVICE_ADMIN]).is_plain;
	struct http_response r;
	bool ok = true;

	h->protocol = is_plain ? STORY_HTTP : STORY_HTTPS;
	post_trace(h, false, &r);
	if (is_plain && r.status == 403) {
		http_response_fini(&r);
		h->protocol = STORY_HTTPS;
		post_trace(h, false, &r);
	}
	/* 405: an older daemon. 501: its sasl_mech_list lacks PLAIN, and the line protocol has other mechanisms. */
	if (r.status == 405 || r.tunnel_status == 405 || r.status == 501)
		h->protocol = STORY_LEGACY;
	else if (r.status != 401 ||
	         !bytes_equal_str(http_head_field(buffer_bytes(&r.head), "WWW-Authenticate"), ADMIN_TRACE_CHALLENGE))
		ok = explain_trace_failure(h, &r);
	http_response_fini(&r);
	return ok;
}

bool story_search_http(struct story_host *h)
{
	struct http_response r;
	struct bytes head;
	bool ok;

	post_trace(h, true, &r);
	head = buffer_bytes(&r.head);
	ok = (r.result == HTTP_ANSWERED && r.status == 200 &&
	      bytes_to_u64(http_head_field(head, "Roost-Oldest"), INT64_MAX, &h->oldest_us) &&
	      bytes_to_u64(http_head_field(head, "Roost-Lost"), INT64_MAX, &h->lost)) ||
	     explain_trace_failure(h, &r);
	if (ok) {
		h->is_cut = h->is_cut || bytes_equal_str(http_head_field(head, "Roost-Cut"), "yes");
		buffer_add(&h->answer, buffer_bytes(&r.body));
	}
	http_response_fini(&r);
	return ok;
}
