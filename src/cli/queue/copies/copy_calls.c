/* copy_calls.c - the service's side of queue_copy_wire.h. */
#include <sys/param.h>

#include "arena_grow.h"
#include "clock.h"
#include "copy_service.h"
#include "cursor.h"

#define CLOCK_TOLERANCE_MS 2000

bool copy_call(const struct copy_service *s, struct master_call *call, const char *method, json_t *arguments,
               struct bytes data, json_t **response_r, struct fault *why)
{
	json_t *response;

	(void)json_object_set_new(arguments, "owner", json_string(s->owner));
	response = master_call_send(call, method, arguments, data, why);
	if (response_r != NULL)
		*response_r = response;
	else
		json_decref(response);
	return response != NULL;
}

struct bytes copy_frontend_of(const char *owner)
{
	return bytes_sub(bytes_of(owner), 0, bytes_rfind(bytes_of(owner), '.'));
}

/* Append a piece of the copy ID to FILE. The REPLY has the head too, so a copy that another host claims meanwhile is
 * not mistaken for a damaged one. */
static enum fetch_result open_fetched_piece(const struct copy_service *s, struct bytes reply, const char *id,
                                            uint32_t piece, struct buffer *file, struct buffer *progress,
                                            struct copy_mark *mark_r)
{
	struct cursor c = cursor_of(reply);
	struct bytes head, sealed;

	if (!cursor_bytes32(&c, SIZE_MAX, &head) || !cursor_bytes32(&c, SIZE_MAX, &sealed))
		return FETCH_DAMAGED;
	if (head.n == 0)
		return FETCH_GONE;
	*mark_r = copy_mark_read(head);
	buffer_clear(progress);
	if (!copy_open_head(s, id, head, progress))
		return FETCH_DAMAGED;
	return copy_open_piece(s, id, mark_r->size, piece, sealed, file) ? FETCH_DONE : FETCH_DAMAGED;
}

enum fetch_result copy_fetch(const struct copy_service *s, struct master_call *call, const char *of, const char *id,
                             struct buffer *file, struct copy_mark *mark_r, struct fault *why)
{
	struct buffer progress = { 0 };
	enum fetch_result result;
	uint32_t piece = 0;

	do {
		json_t *arguments = json_pack("{s:s s:s s:I}", "of", of, "id", id, "piece", (json_int_t)piece);

		result = FETCH_FAILED;
		if (copy_call(s, call, COPIES_GET_CALL, arguments, BYTES_NONE, NULL, why))
			result = open_fetched_piece(s, buffer_bytes(&call->reply), id, piece++, file, &progress,
			                            mark_r);
	} while (result == FETCH_DONE && file->n < mark_r->size);
	if (result == FETCH_DONE &&
	    (file->n != mark_r->size || !postfix_file_apply_progress(file, buffer_bytes(&progress))))
		result = FETCH_DAMAGED;
	buffer_fini(&progress);
	return result;
}

bool copy_batch_send(struct copy_batch *b, struct fault *why)
{
	json_t *arguments = json_pack("{s:b s:s}", "strict", b->is_strict, "boot",
	                              b->may_stay_local ? "" : b->service->boot_id);
	const bool ok = copy_call(b->service, b->call, COPIES_PUT_CALL, arguments, buffer_bytes(&b->records), NULL,
	                          why);

	buffer_fini(&b->records);
	return ok;
}

bool copy_batch_add_file(struct copy_batch *b, const char *id, struct bytes file, struct fault *why)
{
	for (uint32_t piece = 0; (size_t)piece * COPY_PIECE_SIZE < file.n; piece++) {
		if (b->records.n >= COPY_PIECE_SIZE && !copy_batch_send(b, why))
			return false;
		copy_write_piece(b->service, id, file, piece, &b->records);
	}
	return true;
}

/* If the server has seen more time pass than this process, the machine may have resumed from a snapshot of its disk and
 * memory. It has then forgotten the copies that it made after the snapshot. */
static void notice_missing_time(struct copy_service *s, const json_t *response, uint64_t sent_ms)
{
	const int64_t server_ms = (int64_t)json_get_number(response, "time_ms");

	if (server_ms - (int64_t)clock_mono_ms() > s->server_lead_ms + CLOCK_TOLERANCE_MS) {
		s->may_lack_files = true;
		s->is_compared = false;
	}
	s->server_lead_ms = server_ms - (int64_t)sent_ms;
}

bool copy_list_parse(struct bytes reply, struct arena *a, struct copy_list *list_r, struct fault *why)
{
	struct bytes id, mark;
	size_t capacity = 0;

	*list_r = (struct copy_list){ 0 };
	for (struct cursor c = cursor_of(reply); !cursor_at_end(&c);) {
		if (!cursor_bytes32(&c, QUEUE_MAX_VALUE, &id) || !queue_id_is_valid(id) ||
		    !cursor_bytes32(&c, COPIES_MARK_SIZE, &mark))
			return fault_set(why, FAULT_OPERATOR, "the server's list of copies is malformed");
		list_r->at = arena_grow(a, list_r->at, list_r->count, &capacity, sizeof(*list_r->at));
		list_r->at[list_r->count++] = (struct listed_copy){ arena_str(a, id), copy_mark_read(mark) };
	}
	return true;
}

bool copy_list_read(struct copy_service *s, const char *of, bool is_taken, struct arena *a, struct copy_list *list_r,
                    struct fault *why)
{
	const uint64_t sent_ms = clock_mono_ms();
	json_t *response;

	*list_r = (struct copy_list){ 0 };
	if (!copy_call(s, &s->call, COPIES_LIST_CALL, json_pack("{s:s s:b}", "of", of, "taken", is_taken), BYTES_NONE,
	               &response, why))
		return false;
	notice_missing_time(s, response, sent_ms);
	json_decref(response);
	return copy_list_parse(buffer_bytes(&s->call.reply), a, list_r, why);
}

bool copy_list_drop(struct copy_service *s, const char *of, struct copy_list list, struct fault *why)
{
	bool ok = true;

	for (size_t first = 0; ok && first < list.count; first += COPIES_MAX_IDS) {
		struct buffer ids = { 0 };

		for (size_t i = first; i < MIN(list.count, first + COPIES_MAX_IDS); i++)
			buffer_addf(&ids, "%s ", list.at[i].id);
		ok = copy_call(s, &s->call, COPIES_DROP_CALL, json_pack("{s:s}", "of", of), buffer_bytes(&ids), NULL,
		               why);
		buffer_fini(&ids);
	}
	return ok;
}
