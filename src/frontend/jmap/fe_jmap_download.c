/* fe_jmap_download.c - downloads (RFC 8620 section 6.2), with ranges and conditions (RFC 9110).
 *
 * The frontend fetches a blob in pieces, and asks for the next one when the connection has taken the last. Each piece
 * is a call of its own, so a download follows a failover or a move, and a client that does not read holds one piece and
 * no link. The first reply has the blob's size, which determines the head of the response. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_jmap.h"
#include "http_message.h"
#include "http_selection.h"
#include "http_stream.h"
#include "http_url.h"
#include "utf8.h"

#define JMAP_MAX_FILE_NAME 255
#define DOWNLOAD_WRITE_STEP (64 * 1024)

struct jmap_download {
	struct http_exchange *x;    /* until the head is sent */
	struct http_stream *stream; /* from then on */
	struct fe_caller user;
	bool is_admitted;
	struct arena arena;
	const char *account_id, *blob_id, *type, *file_name, *etag;

	uint64_t size; /* of the blob */
	struct http_range unsent;
	struct buffer piece;
	uint64_t piece_offset;
	struct inflight_share share;

	json_t *arguments;
	struct fe_call_sender *sender;
	struct fe_pause pause;
};

static void drop_download_piece(struct jmap_download *d)
{
	buffer_fini(&d->piece);
	(void)fe_call_charge(&d->user, &d->share, 0);
}

static void free_download(void *arg)
{
	struct jmap_download *d = arg;

	fe_call_send_cancel(&d->sender);
	fe_pause_cancel(&d->pause);
	drop_download_piece(d);
	if (d->is_admitted)
		fe_call_dismiss(&d->user, FE_CALL_DOWNLOAD);
	json_decref(d->arguments);
	arena_fini(&d->arena);
	free(d);
}

/* After the head, a temporary failure is retried, and any other breaks the response off. */
static void fail_download(struct jmap_download *d, unsigned status, const char *detail)
{
	if (d->stream == NULL) {
		http_respond_problem(d->x, status, "%s", detail);
		free_download(d);
	} else if (status != 503 || !fe_pause_to_retry(&d->pause, FRONTEND_PATIENCE_MS)) {
		http_stream_end(d->stream);
	}
}

/* ---- the body ---- */

static void receive_download_piece(void *arg, struct call_reply *reply);

static void request_download_piece(void *arg)
{
	struct jmap_download *d = arg;
	const uint64_t left = d->unsent.end - d->unsent.start;

	drop_download_piece(d);
	json_decref(d->arguments);
	d->arguments = json_pack("{s:s,s:I,s:I}", "blobId", d->blob_id, "offset", (json_int_t)d->unsent.start, "length",
	                         (json_int_t)(left < JMAP_DOWNLOAD_PIECE ? left : JMAP_DOWNLOAD_PIECE));
	d->sender = fe_call_send(&d->user,
	                         &(struct fe_call){ .account_id = d->account_id,
	                                            .method = JMAP_DOWNLOAD,
	                                            .arguments = d->arguments },
	                         receive_download_piece, d);
}

/* The next bytes of the body, as far as the piece has them. */
static struct bytes available_download_bytes(const struct jmap_download *d)
{
	if (d->unsent.start < d->piece_offset)
		return BYTES_NONE;
	return bytes_sub(buffer_bytes(&d->piece), d->unsent.start - d->piece_offset, d->unsent.end - d->unsent.start);
}

static void continue_download(void *arg)
{
	struct jmap_download *d = arg;

	while (d->sender == NULL && !d->pause.is_pending && !http_stream_is_full(d->stream)) {
		const struct bytes step = bytes_sub(available_download_bytes(d), 0, DOWNLOAD_WRITE_STEP);

		if (d->unsent.start == d->unsent.end)
			http_stream_end(d->stream);
		else if (step.n == 0)
			request_download_piece(d);
		else
			http_stream_write(d->stream, step);
		d->unsent.start += step.n;
	}
}

/* ---- the head ---- */

static bool is_media_type(struct bytes text)
{
	const struct bytes type = bytes_trim(bytes_sub(text, 0, bytes_find(text, ';')));
	const size_t slash = bytes_find(type, '/');

	return text.n <= JMAP_MAX_TYPE && bytes_is_ascii(text) && utf8_is_printable(text) &&
	       http_is_token(bytes_sub(type, 0, slash)) && http_is_token(bytes_from(type, slash + 1));
}

/* RFC 6266. Characters that could leave the directory or disguise the name become underscores. */
static void add_disposition(struct http_exchange *x, struct bytes name)
{
	struct buffer value = { 0 }, safe = { 0 };

	buffer_add_str(&value, "attachment; filename=\"");
	while (name.n > 0 && safe.n < JMAP_MAX_FILE_NAME) {
		const size_t n = utf8_valid(name);
		const uint32_t c = n > 0 ? utf8_value(name, n) : 0;
		const bool is_safe = c >= ' ' && c != '/' && c != '\\' && (c < 0x7f || c > 0x9f) &&
		                     (c < 0x202a || c > 0x202e) && (c < 0x2066 || c > 0x2069);

		buffer_add(&safe, is_safe ? bytes_sub(name, 0, n) : BYTES_LIT("_"));
		buffer_add_u8(&value, is_safe && c < 0x7f && c != '"' && c != '%' ? (uint8_t)c : '_');
		name = bytes_from(name, n > 0 ? n : 1);
	}
	buffer_add_str(&value, "\"; filename*=UTF-8''");
	http_percent_encode(&value, buffer_bytes(&safe));
	http_add_field(x, "Content-Disposition", buffer_bytes(&value));
	buffer_fini(&value);
	buffer_fini(&safe);
}

static bool is_head_download(const struct jmap_download *d)
{
	return bytes_equal_str(http_request_of(d->x)->method, "HEAD");
}

/* Set d->unsent for a blob of SIZE, and return the status. */
static unsigned select_download_range(struct jmap_download *d, uint64_t size)
{
	const struct bytes cached = http_field(d->x, "If-None-Match"), partial = http_field(d->x, "If-Range");
	const bool may_use_range = partial.n == 0 || bytes_equal_str(partial, d->etag);

	d->unsent = (struct http_range){ 0 };
	if (bytes_equal_str(cached, "*") || bytes_search(cached, bytes_of(d->etag)) < cached.n)
		return 304;
	if (is_head_download(d))
		return 200;
	return http_select_range(may_use_range ? http_field(d->x, "Range") : BYTES_NONE, size, &d->unsent);
}

static void add_download_fields(struct jmap_download *d, unsigned status)
{
	const unsigned long long start = d->unsent.start, end = d->unsent.end, size = d->size;

	if (status == 416) {
		http_add_field(d->x, "Content-Range", bytes_of(arena_printf(&d->arena, "bytes */%llu", size)));
		return;
	}
	if (status == 206)
		http_add_field(d->x, "Content-Range",
		               bytes_of(arena_printf(&d->arena, "bytes %llu-%llu/%llu", start, end - 1, size)));
	add_disposition(d->x, bytes_of(d->file_name[0] != '\0' ? d->file_name : "download"));
	http_add_field(d->x, "Content-Security-Policy", BYTES_LIT("sandbox; default-src 'none'"));
	http_add_field(d->x, "Cache-Control", BYTES_LIT("private, immutable, max-age=31536000"));
	http_add_field(d->x, "Accept-Ranges", BYTES_LIT("bytes"));
	http_add_field(d->x, "ETag", bytes_of(d->etag));
}

static void answer_download(struct jmap_download *d)
{
	static const struct http_stream_class class = { .proceed = continue_download, .ended = free_download };
	const unsigned status = select_download_range(d, d->size);
	const uint64_t length = d->unsent.end - d->unsent.start;

	add_download_fields(d, status);
	conn_set_user(http_conn(d->x), d->user.name);
	if (available_download_bytes(d).n < length || length > JMAP_DOWNLOAD_PIECE) {
		d->stream = http_respond_sized_stream(d->x, status, d->type, length, &class, d);
		d->x = NULL;
		continue_download(d);
		return;
	}
	(void)fe_call_charge(&d->user, &d->share, 0); /* the connection counts its own copy */
	if (status == 416)
		http_respond_problem(d->x, status, "The range is outside the blob.");
	else if (status == 200 && is_head_download(d))
		http_respond_head(d->x, d->type, d->size);
	else
		http_respond(d->x, status, d->type, available_download_bytes(d));
	free_download(d);
}

/* ---- replies and requests ---- */

/* DATA is moved out. The size can change if the next master's release decodes a malformed part differently. */
static void accept_download_piece(struct jmap_download *d, const json_t *result, struct buffer *data)
{
	d->piece = *data;
	*data = (struct buffer){ 0 };
	d->piece_offset = json_get_number(result, "offset");
	d->pause.deadline_ms = 0;
	if (d->stream == NULL) {
		d->size = json_get_number(result, "size");
		answer_download(d);
	} else if (json_get_number(result, "size") != d->size || available_download_bytes(d).n == 0) {
		http_stream_end(d->stream);
	} else {
		continue_download(d);
	}
}

static void receive_download_piece(void *arg, struct call_reply *reply)
{
	const struct call_response *last = &reply->responses[reply->count - 1];
	json_t *result = call_response_parse(last);
	const char *type = json_get_text(result, "type"), *description = json_get_text(result, "description");
	struct jmap_download *d = arg;

	d->sender = NULL;
	if (call_is_error(last))
		fail_download(d, fe_call_status_of_error(bytes_of(type)), description[0] != '\0' ? description : type);
	else if (!fe_call_charge(&d->user, &d->share, reply->data.n))
		fail_download(d, 503, d->share.refusal);
	else
		accept_download_piece(d, result, &reply->data);
	json_decref(result);
}

const char *fe_jmap_decode_url_part(struct arena *a, struct bytes text)
{
	struct buffer decoded = { 0 };
	const bool ok = http_percent_decode(text, false, &decoded) &&
	                bytes_find(buffer_bytes(&decoded), 0) == decoded.n;
	const char *result = ok ? arena_str(a, buffer_bytes(&decoded)) : "";

	buffer_fini(&decoded);
	return result;
}

/* The size is not known yet. If the range counts from the end, the first call therefore yields only the size. */
static void admit_download(struct jmap_download *d)
{
	struct buffer problem = { 0 };

	d->is_admitted = fe_call_admit(&d->user, FE_CALL_DOWNLOAD, &problem);
	if (d->is_admitted) {
		(void)select_download_range(d, UINT32_MAX);
		request_download_piece(d);
		return;
	}
	http_respond(d->x, 429, "application/problem+json", buffer_bytes(&problem));
	buffer_fini(&problem);
	free_download(d);
}

static void begin_download(struct http_exchange *x, const struct fe_caller *user)
{
	const struct bytes type = http_query_value(http_request_of(x)->query, "type");
	struct bytes rest = bytes_from(http_request_of(x)->path, strlen("/jmap/download/"));
	struct jmap_download *d = must_alloc(sizeof(*d));

	*d = (struct jmap_download){ .x = x,
		                     .user = *user,
		                     .pause = { .fe = user->shard->fe, .fn = request_download_piece, .arg = d } };
	http_on_abort(x, free_download, d);
	d->account_id = fe_jmap_decode_url_part(&d->arena, bytes_cut(&rest, '/'));
	d->blob_id = fe_jmap_decode_url_part(&d->arena, bytes_cut(&rest, '/'));
	d->file_name = fe_jmap_decode_url_part(&d->arena, rest);
	d->type = type.n > 0 ? fe_jmap_decode_url_part(&d->arena, type) : JMAP_DEFAULT_TYPE;
	d->etag = arena_printf(&d->arena, "\"%s\"", d->blob_id);
	if (!jmap_is_id(bytes_of(d->account_id)) || !jmap_is_id(bytes_of(d->blob_id)))
		fail_download(d, 404, "The path must be /jmap/download/{accountId}/{blobId}/{name}.");
	else if (!is_media_type(bytes_of(d->type)))
		fail_download(d, 400, "The parameter type is not a media type, such as text/plain.");
	else
		admit_download(d);
}

void fe_jmap_serve_download(struct frontend *fe, struct http_exchange *x)
{
	fe_jmap_authenticate(fe, x, "GET, HEAD", begin_download);
}
