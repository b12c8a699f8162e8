/* admin_link.c - the first request has neither credentials nor a body. They are sent only after the daemon has asked
 * for them, so they never reach an older daemon, another program on that port, or a connection that the daemon finds
 * insecure. */
#include "admin_link.h"

#include <stdlib.h>

#include "admin.h"
#include "alloc.h"
#include "http_head.h"
#include "imap_admin.h"
#include "trace_search.h"

/* An empty BODY makes it the anonymous request. */
void admin_link_post(const struct admin_link *link, const char *path, struct bytes body, uint64_t timeout_ms,
                     struct http_response *response_r)
{
	const struct client_stream_options admin = imap_admin_options(link->config, link->at, SERVICE_ADMIN);
	char *url = must_printf("%s://%s%s", link->is_tls ? "https" : "http", link->address, path);
	char *act_as = admin.authzid != NULL ? must_printf("Roost-Act-As: %s", admin.authzid) : NULL;
	struct http_request request = { .url = url,
		                        .headers = { "Content-Type: text/plain", act_as },
		                        .tls = admin.tls,
		                        .tunnel = link->is_tls ? ADMIN_TRACE_TUNNEL : NULL,
		                        .is_in_cluster = true,
		                        .is_post = true,
		                        .timeout_ms = timeout_ms != 0 ? timeout_ms : admin.idle_timeout_ms,
		                        .connect_timeout_ms = ADMIN_LINK_CONNECT_MS,
		                        .max_body = ADMIN_LINK_MAX_RESPONSE };

	if (body.n > 0) {
		request.user = admin.user;
		request.password = admin.password;
		request.body = body;
		request.waits_for_continue = true;
	}
	(void)http_client_send(NULL, &request, response_r);
	free(act_as);
	free(url);
}

bool admin_link_explain(const struct admin_link *link, const struct http_response *r, struct fault *why)
{
	const char *address = link->address;
	const struct bytes body = buffer_bytes(&r->body);

	if (r->tunnel_status == 403)
		return fault_set(why, FAULT_OPERATOR, "%s offers no TLS", address);
	if (r->result == HTTP_TIMED_OUT)
		return fault_set(why, FAULT_TRANSIENT, "%s did not answer in time", address);
	if (r->result != HTTP_ANSWERED)
		return fault_set(why, FAULT_TRANSIENT, "%s: %s", address, r->detail);
	if (r->status == 401 && config_is_set(link->config, "mupdate_authzid"))
		return fault_set(why, FAULT_OPERATOR,
		                 "%s does not let this frontend act as an administrator, as earlier "
		                 "releases never do; run the command with an administrator's configuration",
		                 address);
	if (body.n == 0 || r->status == 200)
		return fault_set(why, FAULT_TRANSIENT, "%s: unexpected response, HTTP %ld", address, r->status);
	return fault_set(why, FAULT_TRANSIENT, "%s says: %.*s", address, BYTES_FMT(bytes_trim(body)));
}

enum admin_link_state admin_link_open(struct admin_link *link_r, const struct config *config,
                                      const struct cluster_node *node, uint64_t timeout_ms, struct fault *why)
{
	enum admin_link_state state = ADMIN_LINK_READY;
	struct http_response r;

	*link_r = (struct admin_link){ .config = config, .at = &node->at, .address = node->at.at[SERVICE_ADMIN] };
	if (link_r->address[0] == '\0') {
		(void)fault_set(why, FAULT_OPERATOR, "%s", node->is_up ? "it has no admin_listen" : "it is down");
		return ADMIN_LINK_FAILED;
	}
	if (timeout_ms == 0)
		timeout_ms = ADMIN_LINK_CONNECT_MS;
	link_r->is_tls = !imap_admin_options(config, &node->at, SERVICE_ADMIN).is_plain;
	admin_link_post(link_r, "/trace", BYTES_NONE, timeout_ms, &r);
	if (!link_r->is_tls && r.status == 403) {
		http_response_fini(&r);
		link_r->is_tls = true;
		admin_link_post(link_r, "/trace", BYTES_NONE, timeout_ms, &r);
	}
	link_r->has_folded_terms = bytes_has_word(http_head_field(buffer_bytes(&r.head), TRACE_FOLDED_TERMS_FIELD),
	                                          BYTES_LIT("sender"));
	if (r.status == 405 || r.tunnel_status == 405 || r.status == 501) {
		state = ADMIN_LINK_LEGACY;
	} else if (r.status != 401 || !bytes_equal_str(http_head_field(buffer_bytes(&r.head), "WWW-Authenticate"),
	                                               ADMIN_TRACE_CHALLENGE)) {
		(void)admin_link_explain(link_r, &r, why);
		state = ADMIN_LINK_FAILED;
	}
	http_response_fini(&r);
	return state;
}
