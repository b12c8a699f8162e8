/* sieve_notify.c - enotify (RFC 5435) with the method mailto (RFC 5436, RFC 6068), and its draft "notify" as Cyrus has
 * it. */
#include "percent.h"
#include "sieve_run_private.h"

#define MAILTO_RECIPIENTS_MAX 100

struct mailto {
	struct bytes recipients[MAILTO_RECIPIENTS_MAX];
	bool is_cc[MAILTO_RECIPIENTS_MAX];
	size_t count;
	struct bytes subject, body; /* p NULL: not given */
};

/* A command notify of the draft. It takes effect when the script ends, since denotify may cancel it until then. */
struct sieve_old_notice {
	const struct sieve_node *node;
	struct bytes to, message, id;
	struct sieve_old_notice *next;
};

static bool add_recipients(struct mailto *m, struct bytes list, bool is_cc)
{
	while (list.n > 0) {
		struct bytes address = bytes_trim(bytes_cut(&list, ','));
		size_t i = 0;

		while (i < m->count && !bytes_equal_nocase(m->recipients[i], address))
			i++;
		if (i == MAILTO_RECIPIENTS_MAX || !sieve_is_address(address))
			return false;
		if (i == m->count) {
			m->is_cc[i] = is_cc;
			m->recipients[m->count++] = address;
		}
	}
	return true;
}

static bool is_uri_text(struct bytes uri)
{
	uint8_t byte;

	for (size_t i = 0; i < uri.n; i++) {
		if (uri.p[i] < ' ' || (uri.p[i] == '%' && !bytes_read_hex(bytes_sub(uri, i + 1, 2), &byte, 1)))
			return false;
	}
	return true;
}

/* M, which is zeroed, borrows from URI and A. Fields other than these four are ignored. */
static bool read_mailto(struct bytes uri, struct arena *a, struct mailto *m)
{
	if (!is_uri_text(uri) || !bytes_equal_nocase_str(bytes_cut(&uri, ':'), "mailto") ||
	    !add_recipients(m, percent_decode(bytes_cut(&uri, '?'), a), false))
		return false;
	while (uri.n > 0) {
		struct bytes value = bytes_cut(&uri, '&'), name = bytes_cut(&value, '=');
		bool is_cc = bytes_equal_nocase_str(name, "cc");

		value = percent_decode(value, a);
		if (bytes_equal_nocase_str(name, "subject"))
			m->subject = value;
		else if (bytes_equal_nocase_str(name, "body"))
			m->body = value;
		else if ((is_cc || bytes_equal_nocase_str(name, "to")) && !add_recipients(m, value, is_cc))
			return false;
	}
	return m->count > 0;
}

bool sieve_is_method(struct bytes uri)
{
	struct arena scratch = { 0 };
	bool is_valid = read_mailto(uri, &scratch, &(struct mailto){ 0 });

	arena_fini(&scratch);
	return is_valid;
}

static void write_recipients(struct buffer *to, const struct mailto *m, bool is_cc)
{
	const char *name = is_cc ? "Cc:" : "To:";
	size_t start = to->n;

	for (size_t i = 0; i < m->count; i++) {
		if (m->is_cc[i] == is_cc)
			buffer_addf(to, "%s %.*s", to->n == start ? name : ",\r\n", BYTES_FMT(m->recipients[i]));
	}
	if (to->n > start)
		buffer_add_str(to, "\r\n");
}

static struct bytes default_notice(struct sieve_state *r)
{
	struct buffer b = { 0 };

	buffer_add_str(&b, "You have a new message.\r\n\r\nFrom: ");
	buffer_add(&b, sieve_first_text(r, BYTES_LIT("From")));
	buffer_add_str(&b, "\r\nSubject: ");
	buffer_add(&b, sieve_first_text(r, BYTES_LIT("Subject")));
	return sieve_settle(r, &b);
}

static struct bytes compose_notification(struct sieve_state *r, const struct sieve_node *n, const struct mailto *m)
{
	struct bytes importance = sieve_tag_string(r, n, TAG_IMPORTANCE);
	struct buffer b = { 0 };

	buffer_add_str(&b, "Auto-Submitted: auto-notified; owner-email=");
	sieve_write_quoted(&b, r->in->address);
	buffer_add_str(&b, "\r\n");
	sieve_write_origin(r, &b, sieve_tag_string(r, n, TAG_FROM),
	                   m->subject.p != NULL ? m->subject : sieve_first_text(r, BYTES_LIT("Subject")));
	write_recipients(&b, m, false);
	write_recipients(&b, m, true);
	if (importance.n > 0 && importance.p[0] != '2')
		buffer_addf(&b, "Importance: %s\r\n", importance.p[0] == '1' ? "high" : "low");
	sieve_write_text(&b, m->body.p != NULL ? m->body : default_notice(r));
	return sieve_settle(r, &b);
}

/* Whether the notification with these two texts is new in this run, and may be sent. */
static bool is_notice_due(struct sieve_state *r, struct bytes target, struct bytes message)
{
	struct sieve_memory same = sieve_memory_of(r, (const struct bytes[]){ target, message }, 2);

	return !sieve_is_muted(r) && !sieve_is_auto_submitted(r) &&
	       map_put(&r->notified, bytes_make(same.key, sizeof(same.key)), r) == NULL;
}

/* M lives as long as the result. */
static bool add_notice(struct sieve_state *r, const struct sieve_node *n, const struct mailto *m)
{
	struct sieve_action notice = { .kind = SIEVE_NOTIFY, .sender = BYTES_LIT("") };

	/* The notification of a bounce must not bounce. */
	if (r->in->sender.n > 0 && sieve_is_address(r->in->address))
		notice.sender = r->in->address;
	notice.recipients = m->recipients;
	notice.recipient_count = m->count;
	notice.text = compose_notification(r, n, m);
	return sieve_act_with_copy(r, n, notice);
}

static bool run_notify(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes uri = sieve_string(r, n->at[0]), message = sieve_tag_string(r, n, TAG_MESSAGE);
	struct mailto *m;

	/* These methods are those of Cyrus's notifyd, without which a script continues there, too. */
	if (bytes_starts_nocase(uri, BYTES_LIT("https://cyrusimap.org/notifiers/")))
		return false;
	if (!bytes_starts_nocase(uri, BYTES_LIT("mailto:")))
		return sieve_fail(r, FAULT_CLIENT, "cannot notify \"%.*s\": the only method is mailto",
		                  SIEVE_SHOWN(uri));
	if (!is_notice_due(r, uri, message))
		return false;
	m = arena_zalloc(r->arena, sizeof(*m));
	if (!read_mailto(sieve_copy(r, uri), r->arena, m))
		return false;
	if (HAS_TAG(n, MESSAGE))
		m->subject = message;
	return add_notice(r, n, m);
}

/* What $NAME$ stands for in the draft's message. False: it is plain text. */
static bool placeholder_value(struct sieve_state *r, struct bytes name, struct bytes *value_r)
{
	uint64_t most = 0;

	if (words_have(BYTES_LIT("from subject"), name))
		*value_r = sieve_first_text(r, name);
	else if (bytes_equal_nocase_str(name, "env-from"))
		*value_r = r->in->sender;
	else if (bytes_equal_nocase_str(name, "text") ||
	         (bytes_starts_nocase(name, BYTES_LIT("text[")) && bytes_ends(name, BYTES_LIT("]")) &&
	          bytes_to_u64(bytes_sub(name, 5, name.n - 6), UINT32_MAX, &most)))
		*value_r = sieve_first_part_text(r);
	else
		return false;
	*value_r = mime_cut(*value_r, most > 0 && most < SIEVE_VALUE_MAX ? (size_t)most : SIEVE_VALUE_MAX);
	return true;
}

static struct bytes fill_placeholders(struct sieve_state *r, struct bytes text)
{
	struct buffer b = { 0 };

	while (text.n > 0 && b.n < SIEVE_VALUE_MAX && sieve_spend(r, 8)) {
		struct bytes rest = bytes_from(text, 1), name = bytes_sub(rest, 0, bytes_find(rest, '$')), value;
		bool is_known = text.p[0] == '$' && name.n < rest.n && placeholder_value(r, name, &value);

		buffer_add(&b, is_known ? value : bytes_sub(text, 0, 1 + name.n));
		text = bytes_from(rest, name.n + is_known);
	}
	return sieve_settle(r, &b);
}

static struct bytes old_recipient(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes option = sieve_tag_string(r, n, TAG_OPTIONS);

	if (bytes_equal_str(option, "$env-from$"))
		return r->in->sender;
	return sieve_reserve(r, option.n) ? sieve_address_read(option, r->arena).address : BYTES_LIT("");
}

/* Other methods are for a site's notifyd. Cyrus goes on without one, so the rest of such a script has to work. */
static bool run_old_notify(struct sieve_state *r, const struct sieve_node *n)
{
	const struct bytes method = sieve_tag_string(r, n, TAG_METHOD), to = old_recipient(r, n);
	struct sieve_old_notice *notice;

	if ((method.n > 0 && !words_have(BYTES_LIT("mailto default"), method)) || !sieve_is_address(to) ||
	    !sieve_reserve(r, sizeof(*notice)))
		return false;
	notice = arena_alloc(r->arena, sizeof(*notice));
	*notice = (struct sieve_old_notice){
		.node = n,
		.to = to,
		.message = HAS_TAG(n, MESSAGE) ? sieve_tag_string(r, n, TAG_MESSAGE) : BYTES_LIT("$from$: $subject$"),
		.id = sieve_tag_string(r, n, TAG_ID),
		.next = r->old_notices,
	};
	r->old_notices = notice;
	return true;
}

static bool is_cancelled(struct sieve_match *m, const struct sieve_old_notice *notice)
{
	const uint8_t priority = HAS_TAG(notice->node, PRIORITY) ? notice->node->priority : 'n';

	if (HAS_TAG(m->node, PRIORITY) && m->node->priority != priority)
		return false;
	m->is_found = false;
	return m->node->keys == NULL || (HAS_TAG(notice->node, ID) && sieve_match_offer(m, notice->id));
}

static bool run_denotify(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_match m = sieve_match_begin(r, n);

	for (struct sieve_old_notice **link = &r->old_notices; *link != NULL && sieve_spend(r, 0);) {
		if (is_cancelled(&m, *link))
			*link = (*link)->next;
		else
			link = &(*link)->next;
	}
	return true;
}

void sieve_add_old_notices(struct sieve_state *r)
{
	struct sieve_old_notice *oldest = NULL, *each;

	while ((each = r->old_notices) != NULL) {
		r->old_notices = each->next;
		each->next = oldest;
		oldest = each;
	}
	for (each = oldest; each != NULL && sieve_is_ok(r); each = each->next) {
		struct mailto *m;

		r->line = each->node->line;
		if (!is_notice_due(r, each->to, each->message))
			continue;
		m = arena_zalloc(r->arena, sizeof(*m));
		m->recipients[m->count++] = each->to;
		m->subject = BYTES_LIT("You have a new message");
		m->body = fill_placeholders(r, each->message);
		add_notice(r, each->node, m);
	}
}

const struct sieve_row sieve_old_notify_row = {
	.name = "notify",
	.shape = SHAPE_COMMAND,
	.needs = EXT(OLD_NOTIFY),
	.types = "",
	.tags = TAG(METHOD) | TAG(ID) | TAG(PRIORITY) | TAG(OPTIONS) | TAG(MESSAGE),
	.run = run_old_notify,
};

static bool run_valid_method(struct sieve_state *r, const struct sieve_node *n)
{
	struct sieve_list uris = sieve_strings(r, n->at[0]);
	size_t i = 0;

	while (i < uris.count && sieve_spend(r, 2 * uris.at[i].n) && sieve_is_method(uris.at[i]))
		i++;
	return i == uris.count;
}

static bool run_method_capability(struct sieve_state *r, const struct sieve_node *n)
{
	/* RFC 8580 section 6.1: the scheme is enough. */
	if (bytes_equal_nocase_str(sieve_string(r, n->at[1]), "fcc"))
		return bytes_starts_nocase(sieve_string(r, n->at[0]), BYTES_LIT("mailto:")) &&
		       sieve_match_one(r, n, bytes_of((r->frame->script->allowed & EXT(FCC)) != 0 ? "yes" : "no"));
	return run_valid_method(r, n) && bytes_equal_nocase_str(sieve_string(r, n->at[1]), "online") &&
	       sieve_match_one(r, n, BYTES_LIT("maybe"));
}

const struct sieve_row sieve_notify_rows[] = {
	{ "notify", SHAPE_COMMAND, EXT(ENOTIFY), "m",
	  TAG(FROM) | TAG(IMPORTANCE) | TAG(OPTIONS) | TAG(MESSAGE) | TAG(FCC) | TAGS_FILING, 0, run_notify },
	{ "denotify", SHAPE_COMMAND, EXT(OLD_NOTIFY), "?k", (TAGS_MATCH & ~TAG(COUNT)) | TAG(PRIORITY), 0,
	  run_denotify },
	{ "valid_notify_method", SHAPE_TEST, EXT(ENOTIFY), "S", 0, 0, run_valid_method },
	{ "notify_method_capability", SHAPE_TEST, EXT(ENOTIFY), "ssK", TAGS_MATCH, 0, run_method_capability },
	{ 0 },
};
