/* APPEND (RFC 3501 section 6.3.11, RFC 4315), of several messages (RFC 3502) or put together from others (RFC 4469),
 * and REPLACE (RFC 8508).
 *
 * The messages are assembled in one buffer for mail_append(). Bare LFs become CR LF, except in a message that is sent
 * as a literal8: that is also how stored mail is copied unchanged. */
#include "annotation.h"
#include "answer.h"
#include "mail_append.h"
#include "selected.h"
#include "clock.h"
#include "dispatch.h"
#include "limit.h"
#include "url.h"

/* The progress of copying the messages into the buffer. A URL may have to wait for a read. */
struct assembly {
	size_t message, part; /* that are next */
	size_t start;         /* of that message in the buffer */
	struct body_reader reader;
	struct part_reader url;
	enum { URL_CLOSED, URL_MEASURING, URL_COPYING } url_phase;
	struct arena input; /* after a wait: the parts that the connection's input held */
};

/* In the command's arena. */
struct appending {
	struct mail_append append;
	struct appended_message *messages;
	struct inflight *inflight;
	struct url_reader reader;
	struct assembly assembly;
};

static void free_unsent(void *arg)
{
	struct appending *ap = arg;

	part_close(&ap->assembly.url);
	arena_fini(&ap->assembly.input);
	(void)inflight_set(ap->inflight, &ap->append.share, 0);
	buffer_fini(&ap->append.bytes);
}

static void write_append_uid(struct buffer *to, const struct intent_answer *a)
{
	const struct uid_range *r = &a->new_uids[0];

	buffer_addf(to, "APPENDUID %u %u", a->uidvalidity, r->first);
	if (r->last > r->first)
		buffer_addf(to, ":%u", r->last);
}

static enum cmd_step answer_replaced(struct session *s, struct command *cmd, const struct intent_answer *a)
{
	struct buffer line = { 0 };

	/* Before the EXPUNGE (RFC 8508 section 4.3). */
	buffer_add_str(&line, "* OK [");
	write_append_uid(&line, a);
	buffer_add_str(&line, "] the replacement is kept\r\n");
	session_send(s, &line);
	cmd->tells_modseq = true;
	return answer_ok(cmd, "replaced");
}

static bool has_literal8(const struct append_message *m)
{
	bool is = m->is_binary;

	for (size_t i = 0; i < m->part_count; i++)
		is = is || m->parts[i].is_binary;
	return is;
}

static void appended(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	struct command *cmd = r->tag;

	if (r->error.code == MAIL_HAS_NUL &&
	    (has_literal8(&cmd->c.messages[r->error.at]) || (s->features & IMAP_F_UTF8) != 0)) {
		(void)answer_no(cmd, "UNKNOWN-CTE", "NUL bytes are not stored: encode the part");
	} else if (r->error.code != MAIL_OK) {
		(void)answer_error(s, cmd, &r->error);
	} else if (cmd->c.verb == IMAP_REPLACE) {
		(void)answer_replaced(s, cmd, r->answer);
	} else {
		(void)answer_ok(cmd, "kept");
		write_append_uid(answer_code(cmd), r->answer);
	}
	session_done_in_order(s, cmd);
}

/* The next APPEND may share this one's commit. */
static void append_submitted(struct client *c, void *tag)
{
	struct command *cmd = tag;

	cmd->shares_commit = true;
	if (cmd->step == CMD_WANT_COMMIT) /* the handler has returned already */
		session_resume((struct session *)c, CMD_WANT_COMMIT);
}

/* Count N bytes more of messages. False: the tagged answer is set. */
static bool take_room(struct session *s, struct command *cmd, struct appending *ap, size_t n)
{
	struct mail_error e;

	return client_charge(&s->client, &ap->append.share, ap->append.share.bytes + n, &e) ||
	       answer_refused(s, cmd, &e);
}

static bool too_big(struct session *s, struct command *cmd)
{
	struct mail_error e;

	return mail_fail_too_big(&e) || answer_refused(s, cmd, &e);
}

/* The message that REPLACE takes out. False: the tagged answer is set. */
static bool find_replaced(struct session *s, struct command *cmd, struct mail_append *append)
{
	uint32_t *index;
	size_t count;

	if (!selected_resolve(s->selected, &cmd->c.set, cmd->c.is_uid, &cmd->arena, &index, &count)) {
		(void)answer_bad(cmd, "no message of that number");
		return false;
	}
	if (s->selected->is_readonly) {
		(void)answer_no(cmd, "READ-ONLY", "the mailbox was opened read-only");
		return false;
	}
	if (!session_allows(s, cmd, MAY_TAKE, s->selected->rights))
		return false;
	if (count == 0) {
		(void)answer_no(cmd, NULL, "there is no such message to replace");
		return false;
	}
	append->replaced = s->selected->uids[index[0]];
	append->replaced_in = selected_handle(s->selected);
	return true;
}

/* The mailbox that the messages go to, checked before they are assembled. False: the tagged answer is set. */
static bool find_target(struct session *s, struct command *cmd, struct bytes *internal_r)
{
	struct store_view *v;
	struct mailbox m;
	acl_rights_t rights;
	bool is_found;

	if (!session_name(s, cmd, cmd->c.mailbox, internal_r) || (v = session_view(s, cmd)) == NULL)
		return false;
	is_found = session_mailbox(s, cmd, v, *internal_r, MAY_INSERT, &m, &rights);
	store_view_close(&v);
	return is_found;
}

static bool refuse_url(struct command *cmd, struct bytes text)
{
	(void)answer_no(cmd, NULL, "the URL names nothing that you may read");
	buffer_add_str(answer_code(cmd), "BADURL ");
	imap_url_write_safe(answer_code(cmd), text);
	return false;
}

/* False: the tagged answer is set. */
static bool open_url_part(struct session *s, struct command *cmd, struct appending *ap, struct bytes text)
{
	struct store_view *v = session_view(s, cmd);
	enum url_result result = URL_BAD;
	struct imap_url url;
	struct fault why;

	if (v == NULL)
		return false;
	if (imap_url_parse(arena_copy(&cmd->arena, text), &s->backend->limits->command, &cmd->arena, &url, &why) &&
	    url_is_here(s->backend->cfg, &url) && url.access == URL_ACCESS_NONE &&
	    (url.user.p == NULL || bytes_equal(url.user, ap->reader.user.names.user)))
		result = url_open(v, &ap->reader, &url, &ap->assembly.reader, &ap->assembly.url, &why);
	store_view_close(&v);
	switch (result) {
	case URL_READ:
		return true;
	case URL_TOO_BIG:
		return too_big(s, cmd);
	case URL_FAILED:
		(void)answer_fault(s, cmd, &why);
		return false;
	case URL_BAD:
		break;
	}
	return refuse_url(cmd, text);
}

/* Append what the URL TEXT names, at most LIMIT bytes (RFC 4469 section 3). False: the tagged answer is set, or a read
 * is pending. */
static bool add_url(struct session *s, struct command *cmd, struct appending *ap, struct bytes text, size_t limit)
{
	struct assembly *a = &ap->assembly;
	enum body_result result = BODY_OK;
	struct fault why;

	if (a->url_phase == URL_CLOSED) {
		if (!open_url_part(s, cmd, ap, text))
			return false;
		a->url_phase = URL_MEASURING;
	}
	while (result == BODY_OK && !a->url.has_size)
		result = part_measure(&a->url, &why);
	if (result == BODY_OK && a->url_phase == URL_MEASURING) {
		if (a->url.size > limit)
			return too_big(s, cmd);
		if (!take_room(s, cmd, ap, (size_t)a->url.size))
			return false;
		(void)buffer_reserve(&ap->append.bytes, (size_t)a->url.size);
		a->url_phase = URL_COPYING;
	}
	while (result == BODY_OK && a->url.left > 0)
		result = part_read(&a->url, part_piece_size(&a->url), &ap->append.bytes, &why);
	if (result == BODY_PENDING)
		return false;
	part_close(&a->url);
	a->url_phase = URL_CLOSED;
	if (result == BODY_GONE)
		return refuse_url(cmd, text);
	if (result != BODY_OK)
		(void)answer_fault(s, cmd, &why);
	return result == BODY_OK;
}

/* Append the rest of message M to the buffer. False: as above. */
static bool add_bytes(struct session *s, struct command *cmd, struct appending *ap, const struct append_message *m)
{
	struct assembly *a = &ap->assembly;
	const size_t all = s->backend->limits->frame.messages, one = (size_t)s->backend->limits->max_message;
	const size_t end = a->start + one < all ? a->start + one : all;

	if (ap->append.bytes.n + m->bytes.n > end)
		return too_big(s, cmd);
	buffer_add(&ap->append.bytes, m->bytes);
	for (; a->part < m->part_count; a->part++) {
		const struct cat_part *part = &m->parts[a->part];

		if (ap->append.bytes.n + (part->is_url ? 0 : part->bytes.n) > end)
			return too_big(s, cmd);
		if (!part->is_url)
			buffer_add(&ap->append.bytes, part->bytes);
		else if (!add_url(s, cmd, ap, part->bytes, end - ap->append.bytes.n))
			return false;
	}
	return true;
}

/* Copy the remaining messages, all into one buffer. False: the tagged answer is set. A read may be pending otherwise.
 */
static bool copy_messages(struct session *s, struct command *cmd, struct appending *ap)
{
	struct assembly *a = &ap->assembly;

	for (; a->message < ap->append.count; a->message++) {
		if (!add_bytes(s, cmd, ap, &cmd->c.messages[a->message]))
			return body_read_is_pending(&a->reader);
		ap->messages[a->message].size = ap->append.bytes.n - a->start;
		a->start = ap->append.bytes.n;
		a->part = 0;
	}
	return true;
}

/* Everything but their sizes, in the command's arena. */
static struct appended_message *describe_messages(struct command *cmd)
{
	struct appended_message *all = arena_array(&cmd->arena, cmd->c.message_count, sizeof(*all));
	const int64_t now = clock_wall_s();

	for (size_t i = 0; i < cmd->c.message_count; i++) {
		const struct append_message *from = &cmd->c.messages[i];
		struct bytes *keywords = arena_array(&cmd->arena, from->keyword_count, sizeof(*keywords));

		for (size_t k = 0; k < from->keyword_count; k++)
			keywords[k] = arena_copy(&cmd->arena, from->keywords[k]);
		all[i] = (struct appended_message){
			.form = { has_literal8(from), from->has_cyrus_ids, from->cyrus_thread },
			.flags = from->flags,
			.keywords = keywords,
			.keyword_count = from->keyword_count,
			.internaldate = from->has_date ? from->internaldate : now,
			.annotations = annotation_list(from->annotations, from->annotation_count, &cmd->arena),
			.annotation_count = from->annotation_count,
		};
	}
	return all;
}

static void keep_bytes(struct assembly *a, struct bytes *b)
{
	*b = arena_copy(&a->input, *b);
	a->reader.held += b->n;
}

/* The connection's input is freed when the handler returns: keep the parts that have not been copied yet. */
static void keep_input(struct command *cmd, struct assembly *a)
{
	for (size_t i = a->message; i < cmd->c.message_count; i++) {
		struct append_message *m = &cmd->c.messages[i];

		keep_bytes(a, &m->bytes);
		for (size_t k = i == a->message ? a->part : 0; k < m->part_count; k++)
			keep_bytes(a, &m->parts[k].bytes);
	}
}

static enum cmd_step finish_assembly(struct session *s, struct command *cmd)
{
	struct appending *ap = cmd->state;

	cmd->resume = finish_assembly;
	if (!copy_messages(s, cmd, ap))
		return CMD_DONE;
	if (ap->assembly.message < ap->append.count)
		return CMD_WANT_BODY;
	arena_fini(&ap->assembly.input);
	mail_append(&s->user, &ap->append, appended);
	return CMD_WANT_COMMIT;
}

/* Bytes of messages that came with the command. */
static size_t size_in_bytes(const struct command *cmd)
{
	size_t total = 0;

	for (size_t i = 0; i < cmd->c.message_count; i++) {
		const struct append_message *m = &cmd->c.messages[i];

		total += m->bytes.n;
		for (size_t k = 0; k < m->part_count; k++)
			total += m->parts[k].is_url ? 0 : m->parts[k].bytes.n;
	}
	return total;
}

static enum cmd_step repeat_append(struct session *s, struct command *cmd)
{
	const bool replaces = cmd->c.verb == IMAP_REPLACE;
	const struct mail_handle source = replaces ? selected_handle(s->selected) : (struct mail_handle){ 0 };

	mail_append_repeat(&s->user, replaces ? &source : NULL, cmd, appended);
	return CMD_WANT_COMMIT;
}

enum cmd_step cmd_append(struct session *s, struct command *cmd)
{
	const struct backend_limits *limits = s->backend->limits;
	struct appending *ap = arena_zalloc(&cmd->arena, sizeof(*ap));
	const size_t total = size_in_bytes(cmd);

	if (s->client.is_repeated)
		return repeat_append(s, cmd);
	if (imap_has_cyrus_ids(&cmd->c) && !s->identity.is_proxy && !s->identity.is_admin)
		return answer_bad(cmd, "XCYRUSIDS is for administrators");
	if (limits->message_limit > 0 &&
	    cmd->c.message_count > limits->message_limit) /* RFC 9738 section 3.1: all or nothing */
		return limit_refuse(s, cmd);
	cmd->state = ap;
	ap->append = (struct mail_append){ .count = cmd->c.message_count,
		                           .max_message = limits->max_message,
		                           .max_total = limits->frame.messages,
		                           .tag = cmd,
		                           .submitted = append_submitted };
	if (!find_target(s, cmd, &ap->append.target) ||
	    (cmd->c.verb == IMAP_REPLACE && !find_replaced(s, cmd, &ap->append)))
		return CMD_DONE;
	ap->append.messages = ap->messages = describe_messages(cmd);
	ap->inflight = &s->user.server->inflight;
	ap->reader = url_reader_of(s);
	ap->assembly.reader = session_body_reader(s);
	arena_on_free(&cmd->arena, free_unsent, ap);
	(void)imap_input_hold(&s->input, 0); /* the input is freed once it is copied */
	if (!take_room(s, cmd, ap, total))
		return CMD_DONE;
	(void)buffer_reserve(&ap->append.bytes, total);
	if (!copy_messages(s, cmd, ap))
		return CMD_DONE;
	keep_input(cmd, &ap->assembly);
	return finish_assembly(s, cmd);
}
