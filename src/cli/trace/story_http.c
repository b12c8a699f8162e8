/* story_http.c - searches one daemon's record with POST /trace (docs/internals/formats.md "Trace record"). */
#include "story.h"

#include "http_head.h"

bool story_choose_protocol(struct story_host *h)
{
	const enum admin_link_state state = admin_link_open(&h->link, h->story->config, h->node, h->story->timeout_ms,
	                                                    &h->why);

	h->protocol = state == ADMIN_LINK_LEGACY ? STORY_LEGACY : STORY_HTTP;
	return state != ADMIN_LINK_FAILED;
}

bool story_search_http(struct story_host *h)
{
	struct http_response r;
	struct bytes head;
	bool ok;

	admin_link_post(&h->link, "/trace", h->terms, h->story->timeout_ms, &r);
	head = buffer_bytes(&r.head);
	ok = r.result == HTTP_ANSWERED && r.status == 200 &&
	     bytes_to_u64(http_head_field(head, "Roost-Oldest"), INT64_MAX, &h->oldest_us) &&
	     bytes_to_u64(http_head_field(head, "Roost-Lost"), INT64_MAX, &h->lost);
	if (ok) {
		h->is_cut = h->is_cut || bytes_equal_str(http_head_field(head, "Roost-Cut"), "yes");
		h->records_subjects = bytes_equal_str(http_head_field(head, "Roost-Subjects"), "yes");
		buffer_add(&h->answer, buffer_bytes(&r.body));
	} else if (r.status == 400 && h->story->is_of_recording) {
		(void)fault_set(&h->why, FAULT_OPERATOR, "its version cannot record commands");
	} else if (r.status == 400 && h->story->user.n + h->story->sender.n > 0) {
		(void)fault_set(&h->why, FAULT_OPERATOR, "its version cannot search by user or sender");
	} else {
		(void)admin_link_explain(&h->link, &r, &h->why);
	}
	http_response_fini(&r);
	return ok;
}
