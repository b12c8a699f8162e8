/* matcher.c - evaluates a tree of search keys for one message.
 *
 * A suspended evaluation starts again from the root. The expensive results are kept for the attempt, so it soon reaches
 * the key at which it stopped. Once an evaluation has stopped, the remaining keys start no work, and their results mean
 * nothing. A damaged message is repaired once, and then read again. */
#include "matcher_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "attachment_text.h"
#include "body_suspect.h"
#include "list_pattern.h"
#include "mail_user.h"
#include "mime_loose.h"
#include "mime_raw.h"
#include "view_keywords.h"
#include "words.h"

#define WORK_PER_MESSAGE 3
#define BYTES_PER_WORK 64
#define SECONDS_PER_DAY 86400

void matcher_end_job(struct matcher_job *job, const struct client *c)
{
	struct matcher *m = job->matcher;

	free(job);
	if (m == NULL)
		return;
	m->job = NULL;
	if (c != NULL)
		m->spec.wake(m->spec.arg);
}

/* client_told_fn. The next read shows whether the repair has worked. */
static void repair_ended(struct client *c, bool is_repaired, void *job)
{
	(void)is_repaired;
	matcher_end_job(job, c);
}

/* Stop the evaluation, because a read has returned RESULT. */
static void stop_reading(struct matcher *m, enum body_result result)
{
	const lsn_t body = m->candidate->message->body;

	m->stop = result == BODY_PENDING ? MATCH_WAITS : MATCH_UNREADABLE;
	m->has_missed_archive = m->has_missed_archive || result == BODY_UNAVAILABLE;
	if (result != BODY_DAMAGED || m->repaired == body)
		return;
	m->repaired = body;
	m->job_result = BODY_OK;
	m->job = must_calloc(1, sizeof(*m->job));
	m->job->matcher = m;
	m->stop = MATCH_WAITS;
	client_repair(m->user->client, body, repair_ended, m->job);
}

/* False: the evaluation has stopped. */
static bool load(struct matcher *m, struct body_range range)
{
	struct body_handle body;
	enum body_result result = matcher_find_body(m, &body);

	m->work += WORK_PER_CLOCK;
	m->loaded = LOADED_NOTHING;
	buffer_clear(&m->bytes);
	if (result == BODY_OK)
		result = body_read(&m->reader, &body, range, &m->bytes, &m->why);
	if (result != BODY_OK)
		stop_reading(m, result);
	return result == BODY_OK;
}

/* Whether a lookup of the structure has succeeded. A failure stops the evaluation, unless the message is gone. */
static bool check_lookup(struct matcher *m, enum store_result result)
{
	if (result != STORE_OK && result != STORE_NO_MAILBOX)
		stop_reading(m, body_result_of(result));
	return result == STORE_OK;
}

/* Empty if it cannot be read. */
static struct bytes structure_of(struct matcher *m)
{
	struct bytes structure;

	return check_lookup(m, store_view_summary(m->candidate->view, m->candidate->message, &structure, &m->why))
	               ? structure
	               : BYTES_NONE;
}

/* The header, or only the fields that are stored in the index if the wanted field IS_KEPT among them. */
static struct bytes header_of(struct matcher *m, bool is_kept)
{
	struct bytes structure, kept;
	struct body_range range;
	int64_t sent;

	if (m->loaded == LOADED_MESSAGE)
		return mime_header_of(buffer_bytes(&m->bytes));
	if (m->loaded == LOADED_HEADER)
		return buffer_bytes(&m->bytes);
	structure = structure_of(m);
	if (is_kept && mime_blob_header(structure, &kept, &sent))
		return kept;
	if (m->stop != MATCH_NO || !mime_blob_section(structure, NULL, 0, MIME_HEADER, &range.off, &range.len) ||
	    !load(m, range))
		return BYTES_NONE;
	m->loaded = LOADED_HEADER;
	return buffer_bytes(&m->bytes);
}

/* The same with raw text in UTF-8. It lasts until the next call. */
static struct bytes readable_header_of(struct matcher *m, bool is_kept)
{
	struct bytes header = header_of(m, is_kept);

	if (!mime_is_raw(header))
		return header;
	arena_fini(&m->converted);
	header = arena_copy(&m->converted, header); /* the view lends it only until the next lookup */
	return mime_raw_by_structure(header, structure_of(m), &m->converted);
}

static struct bytes message_of(struct matcher *m)
{
	if (m->loaded != LOADED_MESSAGE && load(m, BODY_ALL))
		m->loaded = LOADED_MESSAGE;
	return buffer_bytes(&m->bytes);
}

static bool has_keyword(struct matcher *m, struct bytes name)
{
	const struct match_candidate *c = m->candidate;
	const uint64_t value = c->message->keywords;

	if (value == 0)
		return false;
	m->work += c->mailbox->keyword_count + 8 * c->mailbox->keyword_rows;
	return keyword_is_in(store_view_keywords(c->view, c->mailbox), value, name);
}

static int64_t day_of(int64_t t)
{
	return t >= 0 ? t / SECONDS_PER_DAY : -((SECONDS_PER_DAY - 1 - t) / SECONDS_PER_DAY);
}

/* A message without a save date uses its time of arrival (RFC 8514 section 4.3). */
static int64_t saved_day(const struct message *msg)
{
	return day_of(msg->savedate != 0 ? msg->savedate : msg->internaldate);
}

/* True: m->sent_day is valid. */
static bool has_sent_day(struct matcher *m)
{
	int64_t seconds;

	if (m->sent == SENT_UNREAD && m->stop == MATCH_NO) {
		const struct bytes header = header_of(m, true);

		if (m->stop == MATCH_NO)
			m->sent = mime_date(mime_field(header, "Date"), &seconds, &m->sent_day) ? SENT_VALID
			                                                                        : SENT_INVALID;
	}
	return m->sent == SENT_VALID;
}

static bool has_thread_id(struct matcher *m, struct bytes id)
{
	char own[EMAIL_ID_MAX];

	return check_lookup(m, email_thread_id_of(m->user->threads, m->candidate->view, m->candidate->message, own,
	                                          &m->why)) &&
	       own[0] != '\0' && bytes_equal_str(id, own);
}

static bool has_email_id(struct matcher *m, struct bytes id)
{
	return (m->email_id[0] != '\0' ||
	        check_lookup(m, email_id_of(m->candidate->view, m->candidate->message, m->email_id, &m->why))) &&
	       bytes_equal_str(id, m->email_id);
}

static bool value_contains(struct bytes value, struct bytes folded)
{
	struct buffer b = { 0 };
	const struct bytes text = mime_fold_key(value, BYTES_LIT("UTF-8"), &b) ? buffer_bytes(&b) : value;
	const bool has = folded.n == 0 || bytes_search(text, folded) < text.n;

	buffer_fini(&b);
	return has;
}

/* USER is empty for the shared annotations. */
static bool has_annotation_of(const struct match_candidate *c, const struct string_term *s, struct bytes user)
{
	struct view_attributes it;
	struct attribute a;
	bool has = false;

	store_view_attributes(c->view, c->mailbox->id, c->message->uid, user, &it);
	while (!has && view_attributes_next(&it, &a))
		has = list_match(s->key->field, a.name, '/') && value_contains(a.value, s->folded);
	view_attributes_end(&it);
	return has;
}

static bool has_annotation(struct matcher *m, const struct string_term *s)
{
	m->work += WORK_PER_CLOCK;
	return ((s->key->flags & SEARCH_PRIVATE_VALUES) != 0 &&
	        has_annotation_of(m->candidate, s, m->user->names.user)) ||
	       ((s->key->flags & SEARCH_SHARED_VALUES) != 0 && has_annotation_of(m->candidate, s, BYTES_NONE));
}

static uint64_t weight_of(const struct string_term *s)
{
	return s->fuzzy != NULL ? mime_fuzzy_weight(s->fuzzy) : 1;
}

static bool needs_pool(struct matcher *m, const struct string_term *s)
{
	const uint64_t weight = weight_of(s);
	struct bytes structure, kept;
	uint64_t off, len;
	int64_t sent;

	/* A header is at most as long as its message. */
	if (s->key->type == SEARCH_ANNOTATION || m->candidate->message->size * weight < POOL_MIN_BYTES)
		return false;
	if (s->key->type != SEARCH_HEADER)
		return true;
	structure = structure_of(m);
	if (m->stop != MATCH_NO)
		return false;
	if (s->is_kept && mime_blob_header(structure, &kept, &sent))
		return kept.n * weight >= POOL_MIN_BYTES;
	return mime_blob_section(structure, NULL, 0, MIME_HEADER, &off, &len) && len * weight >= POOL_MIN_BYTES;
}

static bool field_contains(const struct search_key *k, struct bytes header, struct bytes name, struct bytes folded)
{
	return (k->is_loose ? mime_loose_header : mime_header_contains)(header, name, folded);
}

static bool any_field_contains(const struct search_key *k, struct bytes message, const struct mime_limits *limits,
                               struct bytes folded)
{
	struct arena a = { 0 };
	const struct bytes header = bytes_sub(mime_raw_header(message, limits, &a), 0, limits->header);
	bool contains = false;

	for (struct bytes names = k->field, name; !contains && words_next(&names, &name);)
		contains = field_contains(k, header, name, folded);
	arena_fini(&a);
	return contains;
}

unsigned matcher_score_text(const struct search_key *k, struct bytes folded, struct mime_fuzzy *fuzzy,
                            struct bytes text, const struct mime_limits *limits)
{
	const bool with_headers = k->type == SEARCH_TEXT;

	if (k->type == SEARCH_HEADER && fuzzy != NULL)
		return mime_fuzzy_header(fuzzy, text, k->field);
	if (k->type == SEARCH_HEADER)
		return field_contains(k, text, k->field, folded) ? SCORE_EXACT : 0;
	if (fuzzy != NULL)
		return mime_fuzzy_text(fuzzy, text, limits, with_headers);
	if ((k->is_loose ? mime_loose_text : mime_text_contains)(text, limits, folded, with_headers && k->field.n == 0))
		return SCORE_EXACT;
	if (!with_headers || k->field.n == 0)
		return 0;
	return any_field_contains(k, text, limits, folded) ? SCORE_EXACT : 0;
}

bool matcher_needs_attachments(enum search_type type, unsigned score)
{
	return (type == SEARCH_BODY || type == SEARCH_TEXT) && score < SCORE_EXACT;
}

/* The message is loaded. */
static bool has_attachments(struct matcher *m)
{
	const struct attachment_texts *t = m->user->server->attachment_texts[partition_of(m->candidate->mailbox->id)];

	if (m->attachments == ATTACHMENTS_UNKNOWN)
		m->attachments = attachment_texts_apply(t, buffer_bytes(&m->bytes)) ? ATTACHMENTS_SOME
		                                                                    : ATTACHMENTS_NONE;
	return m->attachments == ATTACHMENTS_SOME;
}

static void score_on_pool(struct matcher *m, struct string_term *s)
{
	struct body_handle body = { 0 };
	enum body_result result = m->job_result;
	struct bytes kept = BYTES_NONE;
	int64_t sent;
	const bool has_kept = s->is_kept && mime_blob_header(structure_of(m), &kept, &sent);

	if (m->stop != MATCH_NO)
		return;
	if (result == BODY_OK && !has_kept)
		result = matcher_find_body(m, &body);
	if (result != BODY_OK) {
		stop_reading(m, result);
		return;
	}
	if (has_kept && mime_is_raw(kept))
		kept = readable_header_of(m, true);
	m->stop = MATCH_WAITS;
	matcher_offload(m, s, &body, kept);
}

static void score_on_loop(struct matcher *m, struct string_term *s)
{
	const struct search_key *k = s->key;

	if (m->has_scored && matcher_is_late(m, m->until_ns)) {
		m->stop = MATCH_AGAIN;
		return;
	}
	if (k->type == SEARCH_ANNOTATION) {
		s->score = has_annotation(m, s) ? SCORE_EXACT : 0;
	} else {
		const struct bytes text = k->type == SEARCH_HEADER ? readable_header_of(m, s->is_kept) : message_of(m);

		if (m->stop != MATCH_NO)
			return;
		m->work += (text.n * weight_of(s) + s->folded.n) / BYTES_PER_WORK;
		s->score = matcher_score_text(k, s->folded, s->fuzzy, text, &m->user->server->mime_limits);
		if (matcher_needs_attachments(k->type, s->score) && has_attachments(m)) {
			score_on_pool(m, s);
			return;
		}
	}
	s->attempt = m->attempt;
	m->has_scored = true;
}

/* A message that is left out has no text. */
static void score_string(struct matcher *m, struct string_term *s)
{
	struct body_scope scope;

	if (!body_enter_message(&scope, m->candidate->view, m->candidate->message)) {
		s->score = 0;
		s->attempt = m->attempt;
	} else if (needs_pool(m, s) ||
	           (m->attachments == ATTACHMENTS_SOME && matcher_needs_attachments(s->key->type, 0))) {
		score_on_pool(m, s);
	} else if (m->stop == MATCH_NO) {
		score_on_loop(m, s);
	}
	body_leave(&scope);
}

static bool has_string(struct matcher *m, struct string_term *s)
{
	if (m->stop != MATCH_NO || matcher_excludes(m, s, m->candidate->message))
		return false;
	if (matcher_confirms(m, s, m->candidate->message))
		return true;
	if (s->attempt != m->attempt) {
		if (s->key->type != SEARCH_ANNOTATION && !matcher_has_summary(m))
			return false;
		score_string(m, s);
		if (m->stop != MATCH_NO)
			return false;
	}
	if (s->fuzzy != NULL) {
		m->score_sum += s->score;
		m->scored += s->score > 0;
	}
	return s->score > 0;
}

static bool matches(struct matcher *m, const struct term *t, const struct message *msg);

/* Whether any term of the list has the result WANTED. */
static bool any_is(struct matcher *m, const struct term *t, const struct message *msg, bool wanted)
{
	for (; t != NULL; t = t->next) {
		if (matches(m, t, msg) == wanted)
			return true;
	}
	return false;
}

static bool matches(struct matcher *m, const struct term *t, const struct message *msg)
{
	const struct search_key *k = t->key;

	m->work++;
	switch (k->type) {
	case SEARCH_ALL:
		return true;
	case SEARCH_AND:
		return !any_is(m, t->children, msg, false);
	case SEARCH_OR:
		return any_is(m, t->children, msg, true);
	case SEARCH_NOT:
		return !matches(m, t->children, msg);
	case SEARCH_FLAG:
		return (msg->flags & k->flags) == k->flags;
	case SEARCH_KEYWORD:
		return has_keyword(m, k->string);
	case SEARCH_LARGER:
		return msg->size > k->number;
	case SEARCH_SMALLER:
		return msg->size < k->number;
	case SEARCH_BEFORE:
		return day_of(msg->internaldate) < (int64_t)k->number;
	case SEARCH_ON:
		return day_of(msg->internaldate) == (int64_t)k->number;
	case SEARCH_SINCE:
		return day_of(msg->internaldate) >= (int64_t)k->number;
	case SEARCH_SENTBEFORE:
		return matcher_has_summary(m) && has_sent_day(m) && m->sent_day < (int64_t)k->number;
	case SEARCH_SENTON:
		return matcher_has_summary(m) && has_sent_day(m) && m->sent_day == (int64_t)k->number;
	case SEARCH_SENTSINCE:
		return matcher_has_summary(m) && has_sent_day(m) && m->sent_day >= (int64_t)k->number;
	case SEARCH_SAVEDBEFORE:
		return saved_day(msg) < (int64_t)k->number;
	case SEARCH_SAVEDON:
		return saved_day(msg) == (int64_t)k->number;
	case SEARCH_SAVEDSINCE:
		return saved_day(msg) >= (int64_t)k->number;
	case SEARCH_OLDER:
		return msg->internaldate <= m->candidate->now - (int64_t)k->number;
	case SEARCH_YOUNGER:
		return msg->internaldate >= m->candidate->now - (int64_t)k->number;
	case SEARCH_HEADER:
	case SEARCH_BODY:
	case SEARCH_TEXT:
	case SEARCH_ANNOTATION:
		return has_string(m, t->string);
	case SEARCH_MODSEQ:
		return msg->modseq >= k->number;
	case SEARCH_EMAILID:
		return matcher_has_summary(m) && has_email_id(m, k->string);
	case SEARCH_THREADID:
		return matcher_has_summary(m) && has_thread_id(m, k->string);
	case SEARCH_CUSTOM:
		return m->spec.test_custom(m->spec.arg, k->custom, m->candidate);
	}
	return false;
}

enum match_verdict matcher_test_next(struct matcher *m, const struct match_candidate *c, uint64_t until_ns)
{
	bool is_match;

	if (m->suspended_uid != c->message->uid) {
		m->attempt++;
		m->loaded = LOADED_NOTHING;
		m->attachments = ATTACHMENTS_UNKNOWN;
		m->sent = SENT_UNREAD;
		m->email_id[0] = '\0';
		m->job_result = BODY_OK;
	}
	m->candidate = c;
	m->until_ns = until_ns;
	m->stop = MATCH_NO;
	m->has_scored = false;
	m->score_sum = m->scored = 0;
	m->work += WORK_PER_MESSAGE;
	is_match = !any_is(m, m->terms, c->message, false);
	m->suspended_uid = m->stop == MATCH_AGAIN || m->stop == MATCH_WAITS ? c->message->uid : 0;
	return m->stop != MATCH_NO ? m->stop : is_match ? MATCH_YES : MATCH_NO;
}

void matcher_trim(struct matcher *m)
{
	if (m->suspended_uid != 0)
		return;
	buffer_fini(&m->bytes);
	if (!body_read_is_pending(&m->reader))
		body_read_cancel(&m->reader);
}

enum match_verdict matcher_test(struct matcher *m, const struct match_candidate *c, uint64_t until_ns)
{
	enum match_verdict verdict;

	if (matcher_is_waiting(m))
		return MATCH_WAITS;
	if (m->suspended_uid != c->message->uid)
		m->conversion_ns = 0; /* such a matcher may live as long as its session */
	verdict = matcher_test_next(m, c, until_ns);
	matcher_trim(m);
	return verdict;
}

/* A message that matches without any fuzzy key matches exactly. */
uint8_t matcher_score(const struct matcher *m)
{
	return (uint8_t)(m->scored == 0 ? SCORE_EXACT : m->score_sum / m->scored);
}

uint32_t matcher_suspended_uid(const struct matcher *m)
{
	return m->suspended_uid;
}

void matcher_discard(struct matcher *m)
{
	m->suspended_uid = 0;
	matcher_trim(m);
}

bool matcher_is_waiting(const struct matcher *m)
{
	return m->job != NULL || body_read_is_pending(&m->reader) || prefetcher_is_pending(&m->prefetcher);
}

bool matcher_has_missed_archive(const struct matcher *m)
{
	return m->has_missed_archive;
}

bool matcher_has_strings(const struct matcher *m)
{
	return m->strings != NULL;
}

/* The charset is known. */
static struct string_term *new_string_term(struct matcher *m, const struct search_key *k)
{
	struct string_term *s = arena_zalloc(&m->arena, sizeof(*s));
	struct buffer folded = { 0 };

	if (k->is_loose)
		mime_loose_key(k->string, &folded);
	else
		(void)mime_fold_key(k->string, m->spec.charset, &folded);
	s->key = k;
	s->folded = arena_copy(&m->arena, buffer_bytes(&folded));
	s->is_kept = k->type == SEARCH_HEADER && mime_is_kept_field(k->field);
	if (k->is_fuzzy && k->type != SEARCH_ANNOTATION)
		s->fuzzy = mime_fuzzy_new(&m->arena, s->folded);
	buffer_fini(&folded);
	return s;
}

/* Move the terms that read messages to the end of LIST, all of which must match. The others may make the read
 * unnecessary. */
static void postpone_reads(struct term **list)
{
	struct term *reading = NULL, **end = &reading;

	while (*list != NULL) {
		struct term *t = *list;

		if (t->reads_message) {
			*list = t->next;
			*end = t;
			end = &t->next;
		} else {
			list = &t->next;
		}
	}
	*end = NULL;
	*list = reading;
}

/* Make the terms of K and its siblings at TO, and link their strings at LAST. Returns the new end of the strings. */
static struct string_term **compile(struct matcher *m, const struct search_key *k, struct term **to,
                                    struct string_term **last)
{
	for (; k != NULL; k = k->next) {
		struct term *t = *to = arena_zalloc(&m->arena, sizeof(*t));

		t->key = k;
		to = &t->next;
		m->is_fuzzy = m->is_fuzzy || k->is_fuzzy;
		if (k->type == SEARCH_HEADER || k->type == SEARCH_BODY || k->type == SEARCH_TEXT ||
		    k->type == SEARCH_ANNOTATION) {
			t->string = *last = new_string_term(m, k);
			last = &t->string->next;
			t->reads_message = k->type != SEARCH_ANNOTATION && !t->string->is_kept;
		}
		last = compile(m, k->children, &t->children, last);
		for (const struct term *child = t->children; child != NULL; child = child->next)
			t->reads_message = t->reads_message || child->reads_message;
		if (k->type == SEARCH_AND)
			postpone_reads(&t->children);
	}
	return last;
}

struct matcher *matcher_new(struct mail_user *user, const struct filter_spec *spec, struct fault *why)
{
	struct buffer probe = { 0 };
	const bool is_known = spec->charset.n == 0 || mime_fold_key(BYTES_LIT("a"), spec->charset, &probe);
	struct matcher *m;

	buffer_fini(&probe);
	if (!is_known) {
		(void)fault_set(why, FAULT_CLIENT, "that charset is not known");
		return NULL;
	}
	m = must_calloc(1, sizeof(*m));
	m->user = user;
	m->spec = *spec;
	m->reader = (struct body_reader){ .client = user->client, .done = spec->wake, .arg = spec->arg };
	m->prefetcher = (struct prefetcher){ .client = user->client, .done = spec->wake, .arg = spec->arg };
	(void)compile(m, spec->keys, &m->terms, &m->strings);
	postpone_reads(&m->terms);
	return m;
}

void matcher_free(struct matcher **mp)
{
	struct matcher *m = *mp;

	if (m == NULL)
		return;
	*mp = NULL;
	if (m->job != NULL) {
		m->job->matcher = NULL;
		atomic_store(&m->job->is_cancelled, true);
	}
	body_read_cancel(&m->reader);
	prefetcher_cancel(&m->prefetcher);
	matcher_leave_mailbox(m);
	arena_fini(&m->converted);
	arena_fini(&m->arena);
	free(m);
}
