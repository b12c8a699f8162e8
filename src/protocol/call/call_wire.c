/* call_wire.c - the head of a call is a JSON object, so a later release can add members. */
#include "call_wire.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "imap_writer.h"
#include "json.h"
#include "json_values.h"

static void add_member(struct buffer *to, const char *key, const json_t *value)
{
	if (value == NULL)
		return;
	json_key(to, key);
	jmap_json_write(to, value);
}

void call_head_write(struct buffer *to, const struct call_head *h)
{
	buffer_add_u8(to, '{');
	json_key_string(to, "user", bytes_of(h->user));
	json_key_string(to, "userId", bytes_of(h->user_id));
	json_key_string(to, "credential", bytes_of(h->credential));
	json_key_string(to, "peer", bytes_of(h->peer));
	json_key_string(to, "accountId", bytes_of(h->account_id));
	json_key_string(to, "root", bytes_of(h->root));
	json_key_string(to, "method", bytes_of(h->method));
	if (h->ticket.n > 0)
		json_key_string(to, "ticket", h->ticket);
	add_member(to, "arguments", h->arguments);
	add_member(to, "using", h->using);
	add_member(to, "createdIds", h->created_ids);
	json_key_u64(to, "time", (uint64_t)h->time);
	json_key_u64(to, "attempt", h->attempt);
	json_key_u64(to, "number", h->number);
	buffer_add_str(to, ",\"lane\":\"");
	buffer_add_hex(to, bytes_make(h->lane, CALL_LANE_SIZE));
	buffer_add_str(to, "\"}");
}

json_t *call_head_read(struct bytes text, struct call_head *h_r)
{
	json_t *head = json_loadb((const char *)text.p, text.n, JSON_ALLOW_NUL, NULL);
	json_int_t time, attempt, number;
	const char *lane;

	*h_r = (struct call_head){ 0 };
	if (head == NULL ||
	    json_unpack(head, "{s:s,s:s,s:s,s:s,s:s,s:s,s:o,s?o,s?o,s:I,s:I,s:I,s:s}", "user", &h_r->user, "userId",
	                &h_r->user_id, "peer", &h_r->peer, "accountId", &h_r->account_id, "root", &h_r->root, "method",
	                &h_r->method, "arguments", &h_r->arguments, "using", &h_r->using, "createdIds",
	                &h_r->created_ids, "time", &time, "attempt", &attempt, "number", &number, "lane", &lane) != 0 ||
	    !json_is_object(h_r->arguments) || attempt < 0 || attempt > UINT32_MAX || number < 0 ||
	    number > UINT32_MAX || !bytes_read_hex(bytes_of(lane), h_r->lane, CALL_LANE_SIZE)) {
		json_decref(head);
		return NULL;
	}
	h_r->credential = json_string_value(json_object_get(head, "credential"));
	h_r->ticket = bytes_of(json_string_value(json_object_get(head, "ticket")));
	h_r->time = time;
	h_r->attempt = (unsigned)attempt;
	h_r->number = (uint32_t)number;
	return head;
}

void call_write_command(struct buffer *to, const struct call_head *h, size_t data_size)
{
	struct buffer head = { 0 };

	call_head_write(&head, h);
	buffer_addf(to, CALL_COMMAND " {%zu+}\r\n", head.n);
	buffer_add(to, buffer_bytes(&head));
	buffer_addf(to, " ~{%zu+}\r\n", data_size);
	buffer_fini(&head);
}

void call_write_response(struct buffer *to, const char *name, struct bytes arguments)
{
	buffer_add_str(to, "* XJMAP ");
	imap_write_astring(to, bytes_of(name), false);
	buffer_add_u8(to, ' ');
	imap_write_literal_head(to, arguments.n, false);
	buffer_add(to, arguments);
	buffer_add_str(to, "\r\n");
}

void call_write_data_head(struct buffer *to, size_t data_size)
{
	buffer_addf(to, "* XJMAPDATA ~{%zu}\r\n", data_size);
}

static void add_to_reply(struct call_reply *reply, struct bytes name, struct buffer *arguments)
{
	reply->responses = must_realloc(reply->responses, reply->count + 1, sizeof(*reply->responses));
	reply->responses[reply->count++] = (struct call_response){ bytes_to_str(name), *arguments };
	*arguments = (struct buffer){ 0 };
}

void call_reply_read(struct call_reply *reply, const struct imap_response *r, struct buffer *literal)
{
	if (bytes_equal_nocase_str(r->word, "XJMAP")) {
		add_to_reply(reply, bytes_sub(r->rest, 0, bytes_find(r->rest, ' ')), literal);
	} else if (bytes_equal_nocase_str(r->word, "XJMAPDATA") && reply->data.p == NULL) {
		reply->data = *literal;
		*literal = (struct buffer){ 0 };
	}
}

void call_reply_add_error(struct call_reply *reply, const char *type, const char *description)
{
	json_t *error = jmap_error(type, description);
	struct buffer text = { 0 };

	jmap_json_write(&text, error);
	json_decref(error);
	add_to_reply(reply, BYTES_LIT("error"), &text);
}

void call_reply_fini(struct call_reply *reply)
{
	for (size_t i = 0; i < reply->count; i++) {
		free(reply->responses[i].name);
		buffer_fini(&reply->responses[i].arguments);
	}
	free(reply->responses);
	buffer_fini(&reply->data);
	*reply = (struct call_reply){ 0 };
}

json_t *call_response_parse(const struct call_response *r)
{
	json_t *arguments = json_loadb((const char *)r->arguments.p, r->arguments.n, JSON_ALLOW_NUL, NULL);

	return arguments != NULL ? arguments : json_object();
}

bool call_is_error(const struct call_response *r)
{
	return strcmp(r->name, "error") == 0;
}

enum call_refusal call_refusal_of(struct bytes code)
{
	if (code.n == 0)
		return CALL_NO_CODE;
	if (bytes_starts(code, BYTES_LIT("XNOTMASTER")))
		return CALL_NOT_MASTER;
	if (bytes_equal_nocase_str(code, "XINDEXING"))
		return CALL_NOT_READY;
	if (bytes_equal_nocase_str(code, "NOPERM"))
		return CALL_NOT_ALLOWED;
	if (bytes_equal_nocase_str(code, "TOOBIG"))
		return CALL_TOO_BIG;
	return bytes_has_word(BYTES_LIT("UNAVAILABLE LIMIT"), code) ? CALL_UNAVAILABLE : CALL_OTHER_CODE;
}
