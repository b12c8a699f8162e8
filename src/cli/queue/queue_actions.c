/* queue_actions.c - lists and changes the messages that match a request.
 *
 * Postfix's own programs make all changes. They receive only names that were found in the queue, and a further scan
 * checks the result, because `postsuper` succeeds even if it has changed nothing. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "json.h"
#include "map.h"
#include "queue_service.h"
#include "target_address.h"
#include "words.h"

#define LIST_SCAN_MS 20000
#define CHANGE_SCAN_MS 60000
#define MAX_CHANGED 25000      /* postsuper must finish well within QUEUE_TIMEOUT_S */
#define MAX_SINGLE_RETRIES 100 /* each needs a process, so for more the complete queue is retried */
#define MAX_LISTED_RECIPIENTS 20
#define MAX_LISTED_TEXT 500

struct listed_message {
	uint64_t arrival_s;
	char *id;
	struct buffer json;
};

struct queue_selection {
	const struct postfix_queue *queue;
	const struct queue_request *request;
	uint64_t deadline_ms;
	bool is_cut;
	struct map wanted;  /* the request's ids */
	struct map matched; /* ids */

	/* For a list: the oldest messages, with room for twice the limit. */
	struct listed_message *listed;
	size_t listed_count;
	uint64_t newest_s; /* later arrivals cannot be among them */

	size_t changed, unchanged; /* what the check has found */
};

static bool address_matches(struct bytes filter, struct bytes address)
{
	if (bytes_starts(filter, BYTES_LIT("@")))
		address = bytes_from(address, bytes_rfind(address, '@'));
	else if (address.n == 0)
		address = BYTES_LIT("<>");
	else if (bytes_find(filter, '@') == filter.n && bytes_find(address, '@') < address.n)
		address = bytes_from(address, bytes_rfind(address, '@') + 1); /* a domain without its @ */
	return filter.n == 0 || bytes_equal_nocase(filter, address);
}

/* The label is a user's name, which lacks the default domain. */
static bool target_matches(struct bytes filter, const struct target_address *target)
{
	const size_t at = bytes_rfind(filter, '@');
	const struct bytes domain = bytes_from(target->alias, bytes_rfind(target->alias, '@'));

	if (address_matches(filter, target->alias))
		return true;
	if (at == filter.n || !bytes_starts_nocase(target->label, bytes_sub(filter, 0, at)))
		return false;
	if (target->label.n == at)
		return bytes_equal_nocase(bytes_from(filter, at), domain);
	return target->label.p[at] == '_' &&
	       bytes_equal_nocase(bytes_from(target->label, at + 1), bytes_from(filter, at + 1));
}

/* A mailbox of an alias also matches the alias, and its user's address. */
static bool recipient_matches(struct bytes filter, struct bytes recipient)
{
	struct target_address target;

	if (target_address_split(recipient, &target) && target_matches(filter, &target))
		return true;
	return address_matches(filter, recipient);
}

static bool envelope_matches(const struct queue_request *r, const struct postfix_envelope *e)
{
	bool has_recipient = r->recipient.n == 0;

	for (size_t i = 0; !has_recipient && i < e->recipient_count; i++)
		has_recipient = recipient_matches(r->recipient, e->recipients[i]);
	return has_recipient && address_matches(r->sender, e->sender) && queued_age_s(e) >= r->min_age_s &&
	       (r->user.n == 0 || bytes_equal_nocase(r->user, e->user));
}

static bool action_applies(enum queue_action action, enum queued_state state)
{
	if (action == QUEUE_RELEASE)
		return state == QUEUED_HELD;
	return state != QUEUED_HELD || (action != QUEUE_HOLD && action != QUEUE_RETRY);
}

bool queue_listing_wants(const struct queue_selection *s, const char *id, enum queued_state state)
{
	const struct queue_request *r = s->request;

	if (!action_applies(r->action, state))
		return false;
	if (r->ids.n > 0 && map_get(&s->wanted, bytes_of(id)) == NULL)
		return false;
	if (r->state.n > 0 && !bytes_equal_str(r->state, queued_states[state]))
		return false;
	return map_get(&s->matched, bytes_of(id)) == NULL;
}

static bool select_envelope(struct queue_selection *s, const char *id, const struct postfix_envelope *e)
{
	if (!envelope_matches(s->request, e))
		return false;
	(void)map_put(&s->matched, bytes_of(id), s);
	return true;
}

/* Whether FILE matches, and was not seen before. If so, its envelope is in A. */
static bool select_queued_file(struct queue_selection *s, const struct queued_file *file, struct arena *a,
                               struct postfix_envelope *envelope_r)
{
	s->is_cut = s->is_cut || clock_mono_ms() > s->deadline_ms;
	if (!queue_listing_wants(s, file->id, file->state))
		return false;
	if (!queued_file_read(file, a, envelope_r))
		return false;
	return select_envelope(s, file->id, envelope_r);
}

static void begin_queue_selection(struct queue_selection *s, const struct postfix_queue *q,
                                  const struct queue_request *r, uint64_t scan_ms)
{
	*s = (struct queue_selection){
		.queue = q, .request = r, .deadline_ms = clock_mono_ms() + scan_ms, .newest_s = UINT64_MAX
	};
	for (struct bytes rest = r->ids, id; words_next(&rest, &id);)
		(void)map_put(&s->wanted, id, s);
}

static void end_queue_selection(struct queue_selection *s, struct buffer *to)
{
	json_key_u64(to, "matched", s->matched.n);
	json_key_bool(to, "complete", !s->is_cut);
	map_fini(&s->wanted);
	map_fini(&s->matched);
}

/* ---- lists ---- */

static void describe_message(const char *id, enum queued_state state, const struct postfix_envelope *e,
                             struct bytes deferrals, struct buffer *to)
{
	buffer_add_u8(to, '{');
	json_key_string(to, "id", bytes_of(id));
	json_key_string(to, "state", bytes_of(queued_states[state]));
	json_key_u64(to, "age_s", queued_age_s(e));
	json_key_u64(to, "size", e->size);
	json_key_string(to, "sender", bytes_sub(e->sender, 0, MAX_LISTED_TEXT));
	json_key_string(to, "user", bytes_sub(e->user, 0, MAX_LISTED_TEXT));
	json_key_u64(to, "recipient_count", e->recipient_count);
	json_key(to, "recipients");
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < e->recipient_count && i < MAX_LISTED_RECIPIENTS; i++) {
		json_sep(to);
		buffer_add_u8(to, '{');
		json_key_string(to, "address", bytes_sub(e->recipients[i], 0, MAX_LISTED_TEXT));
		json_key_string(to, "reason",
		                bytes_sub(postfix_file_reason(deferrals, e->recipients[i]), 0, MAX_LISTED_TEXT));
		buffer_add_u8(to, '}');
	}
	buffer_add_str(to, "]}");
}

static int compare_listed_messages(const void *a, const void *b)
{
	const struct listed_message *x = a, *y = b;

	return x->arrival_s != y->arrival_s ? (x->arrival_s < y->arrival_s ? -1 : 1) : strcmp(x->id, y->id);
}

static void keep_oldest_messages(struct queue_selection *s, size_t count)
{
	qsort(s->listed, s->listed_count, sizeof(*s->listed), compare_listed_messages);
	while (s->listed_count > count) {
		struct listed_message *m = &s->listed[--s->listed_count];

		s->newest_s = m->arrival_s;
		free(m->id);
		buffer_fini(&m->json);
	}
}

static void add_listed_message(struct queue_selection *s, const char *id, enum queued_state state,
                               const struct postfix_envelope *e)
{
	struct arena a = { 0 };
	struct listed_message *m;

	if (e->arrival_s >= s->newest_s)
		return;
	m = &s->listed[s->listed_count++];
	*m = (struct listed_message){ .arrival_s = e->arrival_s, .id = must_strdup(id) };
	describe_message(id, state, e, s->queue != NULL ? queue_read_deferrals(s->queue, id, &a) : BYTES_NONE,
	                 &m->json);
	if (s->listed_count > 2 * s->request->limit)
		keep_oldest_messages(s, s->request->limit);
	arena_fini(&a);
}

struct queue_selection *queue_listing_begin(const struct queue_request *r)
{
	struct queue_selection *s = must_alloc(sizeof(*s));

	begin_queue_selection(s, NULL, r, LIST_SCAN_MS);
	s->listed = must_calloc(2 * r->limit + 1, sizeof(*s->listed));
	return s;
}

void queue_listing_add(struct queue_selection *s, const char *id, enum queued_state state,
                       const struct postfix_envelope *e)
{
	if (select_envelope(s, id, e))
		add_listed_message(s, id, state, e);
}

void queue_listing_end(struct queue_selection *s, bool is_complete, struct buffer *to)
{
	keep_oldest_messages(s, s->request->limit);
	json_key(to, "messages");
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < s->listed_count && to->n < QUEUE_MAX_RESPONSE / 2; i++) {
		json_sep(to);
		buffer_add(to, buffer_bytes(&s->listed[i].json));
	}
	buffer_add_u8(to, ']');
	keep_oldest_messages(s, 0);
	free(s->listed);
	s->is_cut = !is_complete;
	end_queue_selection(s, to);
	free(s);
}

static bool list_queued_file(void *arg, const struct queued_file *file)
{
	struct queue_selection *s = arg;
	struct postfix_envelope e;
	struct arena a = { 0 };

	if (select_queued_file(s, file, &a, &e))
		add_listed_message(s, file->id, file->state, &e);
	arena_fini(&a);
	return !s->is_cut;
}

bool queue_list(const struct postfix_queue *q, const struct queue_request *r, struct buffer *to, struct fault *why)
{
	struct queue_selection *s = queue_listing_begin(r);
	bool ok;

	s->queue = q;
	ok = queue_drop_privileges(q, false, why) && queue_scan(q, list_queued_file, s, why);
	buffer_add_u8(to, '{');
	queue_listing_end(s, !s->is_cut, to);
	buffer_add_u8(to, '}');
	return ok;
}

/* A service of release 0.5.0 closes the connection without an answer. */
bool queue_list_copies(const struct postfix_queue *q, const struct queue_request *r, struct buffer *to,
                       struct fault *why)
{
	struct buffer text = { 0 };
	int fd;

	if (!queue_drop_privileges(q, false, why))
		return false;
	queue_request_write(&text, r);
	buffer_add_u8(&text, '\0');
	fd = queue_ask_copy_service(q, (const char *)text.p);
	buffer_fini(&text);
	if (fd < 0)
		return fault_set(why, FAULT_OPERATOR, "roost-copies does not run");
	(void)queue_read(fd, QUEUE_MAX_RESPONSE, to);
	file_close(&fd);
	if (!bytes_ends(buffer_bytes(to), BYTES_LIT("}\n")))
		return fault_set(why, FAULT_TRANSIENT, "roost-copies did not list the copies");
	to->n--;
	return true;
}

/* ---- changes ---- */

static bool collect_queued_file(void *arg, const struct queued_file *file)
{
	struct queue_selection *s = arg;
	struct postfix_envelope e;
	struct arena a = { 0 };

	if (select_queued_file(s, file, &a, &e) && s->matched.n == MAX_CHANGED)
		s->is_cut = true;
	arena_fini(&a);
	return !s->is_cut;
}

/* The second scan finds what Postfix has moved during the first. Having no time for it is no failure. */
static bool collect_queued_files(struct queue_selection *s, struct fault *why)
{
	bool ok = queue_scan(s->queue, collect_queued_file, s, why);

	if (ok && !s->is_cut) {
		ok = queue_scan(s->queue, collect_queued_file, s, why);
		s->is_cut = s->matched.n == MAX_CHANGED;
	}
	return ok;
}

static bool retry_selection(const struct queue_selection *s, struct fault *why)
{
	struct map_iter it = { 0 };
	struct arena a = { 0 };
	bool ok = true;
	struct bytes id;
	void *unused;

	if (s->matched.n > MAX_SINGLE_RETRIES) {
		ok = queue_await(queue_spawn((const char *const[]){ "postqueue", "-f", NULL }, -1, -1, NULL));
	} else {
		while (ok && map_next(&s->matched, &it, &id, &unused))
			ok = queue_await(
				queue_spawn((const char *const[]){ "postqueue", "-i", arena_str(&a, id), NULL }, -1, -1,
			                    NULL));
	}
	arena_fini(&a);
	return ok || fault_set(why, FAULT_OPERATOR, "postqueue has failed; see whether Postfix is running");
}

static bool send_selected_ids(const struct queue_selection *s, int fd)
{
	struct buffer lines = { 0 };
	bool ok;

	MAP_EACH (entry, &s->matched)
		buffer_addf(&lines, "%.*s\n", BYTES_FMT(entry.key));
	ok = queue_write(fd, buffer_bytes(&lines));
	buffer_fini(&lines);
	return ok;
}

static bool check_queued_file(void *arg, const struct queued_file *file)
{
	struct queue_selection *s = arg;

	if (map_get(&s->matched, bytes_of(file->id)) == NULL)
		return true;
	if (action_applies(s->request->action, file->state))
		s->unchanged++;
	else
		s->changed++;
	return true;
}

/* postsuper needs root, so it is started first. It then waits for the ids. */
static bool change_with_postsuper(struct queue_selection *s, struct fault *why)
{
	const enum queue_action action = s->request->action;
	const char *const argv[] = { "postsuper",
		                     action == QUEUE_HOLD      ? "-h"
		                     : action == QUEUE_RELEASE ? "-H"
		                                               : "-d",
		                     "-", NULL };
	int ends[2];
	pid_t pid;
	bool ok, is_sent;

	if (pipe2(ends, O_CLOEXEC) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "cannot run postsuper");
	pid = queue_spawn(argv, ends[0], -1, why);
	file_close(&ends[0]);
	ok = pid > 0 && queue_drop_privileges(s->queue, false, why) && collect_queued_files(s, why);
	is_sent = ok && send_selected_ids(s, ends[1]);
	file_close(&ends[1]);
	if ((!queue_await(pid) || !is_sent) && ok)
		return fault_set(why, FAULT_OPERATOR, "postsuper has failed; see `journalctl -t postfix/postsuper`");
	if (!ok || !queue_scan(s->queue, check_queued_file, s, why))
		return false;
	/* A message that has disappeared was not held, but delivered. */
	if (action != QUEUE_HOLD)
		s->changed = s->matched.n > s->unchanged ? s->matched.n - s->unchanged : 0;
	if (action == QUEUE_RELEASE)
		(void)retry_selection(s, NULL); /* otherwise Postfix tries them in its next run */
	return true;
}

bool queue_change(const struct postfix_queue *q, const struct queue_request *r, struct buffer *to, struct fault *why)
{
	struct queue_selection s;
	bool ok;

	begin_queue_selection(&s, q, r, CHANGE_SCAN_MS);
	if (r->action == QUEUE_RETRY) {
		ok = queue_drop_privileges(q, false, why) && collect_queued_files(&s, why) && retry_selection(&s, why);
		s.changed = s.matched.n;
		s.is_cut = s.is_cut && s.matched.n <= MAX_SINGLE_RETRIES;
	} else {
		ok = change_with_postsuper(&s, why);
	}
	buffer_add_u8(to, '{');
	json_key_u64(to, "changed", s.changed);
	json_key_u64(to, "unchanged", s.unchanged);
	end_queue_selection(&s, to);
	buffer_add_u8(to, '}');
	return ok;
}
