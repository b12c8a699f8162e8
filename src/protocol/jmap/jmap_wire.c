/* jmap_wire.c - the head of a call is a JSON object, so a later release can add members. */
#include "jmap_wire.h"

#include "jmap_json.h"
#include "json.h"

static void add_member(struct buffer *to, const char *key, const json_t *value)
{
	if (value == NULL)
		return;
	json_key(to, key);
	jmap_json_write(to, value);
}

void jmap_head_write(struct buffer *to, const struct jmap_head *h)
{
	buffer_add_u8(to, '{');
	json_key_string(to, "user", bytes_of(h->user));
	json_key_string(to, "userId", bytes_of(h->user_id));
	json_key_string(to, "credential", bytes_of(h->credential));
	json_key_string(to, "peer", bytes_of(h->peer));
	json_key_string(to, "accountId", bytes_of(h->account_id));
	json_key_string(to, "root", bytes_of(h->root));
	json_key_string(to, "method", bytes_of(h->method));
	add_member(to, "arguments", h->arguments);
	add_member(to, "using", h->using);
	add_member(to, "createdIds", h->created_ids);
	json_key_u64(to, "time", (uint64_t)h->time);
	json_key_u64(to, "attempt", h->attempt);
	json_key_u64(to, "number", h->number);
	buffer_add_str(to, ",\"lane\":\"");
	for (size_t i = 0; i < JMAP_LANE_SIZE; i++)
		buffer_addf(to, "%02x", h->lane[i]);
	buffer_add_str(to, "\"}");
}

json_t *jmap_head_read(struct bytes text, struct jmap_head *h_r)
{
	json_t *head = json_loadb((const char *)text.p, text.n, JSON_ALLOW_NUL, NULL);
	json_int_t time, attempt, number;
	const char *lane;

	*h_r = (struct jmap_head){ 0 };
	if (head == NULL ||
	    json_unpack(head, "{s:s,s:s,s:s,s:s,s:s,s:s,s:o,s?o,s?o,s:I,s:I,s:I,s:s}", "user", &h_r->user, "userId",
	                &h_r->user_id, "peer", &h_r->peer, "accountId", &h_r->account_id, "root", &h_r->root, "method",
	                &h_r->method, "arguments", &h_r->arguments, "using", &h_r->using, "createdIds",
	                &h_r->created_ids, "time", &time, "attempt", &attempt, "number", &number, "lane", &lane) != 0 ||
	    !json_is_object(h_r->arguments) || attempt < 0 || attempt > UINT32_MAX || number < 0 ||
	    number > UINT32_MAX || !bytes_read_hex(bytes_of(lane), h_r->lane, JMAP_LANE_SIZE)) {
		json_decref(head);
		return NULL;
	}
	h_r->credential = json_string_value(json_object_get(head, "credential"));
	h_r->time = time;
	h_r->attempt = (unsigned)attempt;
	h_r->number = (uint32_t)number;
	return head;
}
