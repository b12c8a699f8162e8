/* lesson_choice.c - derives what users have taught from where their mail is now, so that no lesson has to be stored,
 * and erased mail teaches nothing.
 *
 *  1. A walk over the INBOXes finds the users who have most recently moved mail into Junk.
 *  2. The index yields each one's newest candidates. A message that was saved after it had arrived has been moved.
 *  3. The candidates' headers are read, the best source first and the users in rotation, until there are enough.
 *
 * BUGS: a message that is moved in the second of its delivery looks as if it had been filed automatically. */
#include "lesson_choice.h"

#include <stdlib.h>
#include <sys/param.h>

#include "alloc.h"
#include "clock.h"
#include "imap_flags.h"
#include "mail_metadata.h"
#include "mailbox_walk.h"
#include "mime.h"
#include "mime_syntax.h"
#include "move_gate.h"
#include "spam.h"
#include "view_find.h"

#define MAX_TEACHERS 500
#define MAX_LESSONS_OF_KIND 500
#define MAX_HAM_LEAD 200 /* as in rspamd-bayes.lua */
#define MAX_LESSON_SIZE (1u << 20)
#define MAX_KEPT_MAIL_AGE_S (90 * 86400)
#define MAX_KEPT_MAIL_OF_DOMAIN 25
/* Beyond this, one user's lessons must not outnumber those of all others, nor unread mail the other good mail. */
#define UNCONTESTED_LESSONS 50

#define MAX_CANDIDATES 200    /* of one user and source */
#define CANDIDATE_WINDOW 5000 /* the newest messages that are considered in the INBOX and in Junk */
#define JUNK_ACTIVITY_WINDOW 200
#define MAX_HEADER_READS 2500 /* for one source */
#define LESSON_HEADER_BYTES 32768
#define USERS_PER_PAUSE 50
#define CHOICE_PAUSE_MS 5

/* The better evidence of a user's decision comes first. */
enum lesson_source { MOVED_TO_JUNK, STORED_IN_JUNK, MOVED_TO_INBOX, READ_IN_INBOX, UNREAD, SOURCES };

struct teacher {
	mailbox_id_t inbox;
	int64_t activity; /* when they last moved a message into Junk; else 1 if it has mail, or 0 */
	size_t taught[2]; /* by is_spam */
};

struct lesson_candidate {
	struct chosen_lesson lesson;
	lsn_t body;
	struct teacher *teacher;
	size_t rank; /* among the user's candidates of this source; 0 is the newest */
	bool is_recent;
};

struct candidate_list {
	struct lesson_candidate *at;
	size_t count, cap;
};

struct lesson_search {
	struct task *task;
	int64_t kept_before;
	struct arena arena;
	struct teacher teachers[2 * MAX_TEACHERS];
	size_t teacher_count;
	struct candidate_list candidates[SOURCES];
	struct lesson_candidate *chosen[2 * MAX_LESSONS_OF_KIND];
	size_t chosen_count, of_kind[2], unread_count;
	struct map by_domain; /* counts in ARENA */
};

/* ---- the index ---- */

static bool was_moved_here(const struct message *m)
{
	return m->savedate > m->internaldate;
}

/* Begin at a UID from which MAILBOX has at least its newest COUNT messages. UIDs have gaps. */
static void view_newest_messages(struct store_view *v, mailbox_id_t mailbox, size_t count, struct view_messages *it_r)
{
	struct mailbox box = { 0 };
	uint32_t from = 1;
	struct message m;

	(void)store_view_mailbox_by_id(v, mailbox, &box, NULL);
	for (uint64_t width = count; from == 1 && box.exists > count && width < box.uidnext; width *= 2) {
		size_t found = 0;

		store_view_messages(v, mailbox, box.uidnext - (uint32_t)width, it_r);
		while (found < count && view_messages_next(it_r, &m))
			found++;
		view_messages_end(it_r);
		if (found == count)
			from = box.uidnext - (uint32_t)width;
	}
	store_view_messages(v, mailbox, from, it_r);
}

/* False: INBOX is not that of a user of this server. *JUNK_R is 0 if there is no such folder. */
static bool find_teacher_junk(struct backend *b, struct store_view *v, struct bytes inbox, mailbox_id_t *junk_r)
{
	struct names names = mail_names(&b->mail, BYTES_NONE, false);
	struct special_uses uses = { 0 };
	struct buffer owner = { 0 };
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	*junk_r = 0;
	if (!names_is_user_root(inbox) || move_gate_has_moved(b, inbox) || !names_owner(&names, inbox, &owner))
		return false;
	names = mail_names(&b->mail, buffer_bytes(&owner), false);
	mail_special_uses(&names, v, &uses);
	store_view_tree(v, inbox, &it);
	while (view_names_next(&it, &name, &id)) {
		if ((special_use_of(&uses, &names, name) & SPECIAL_USE_JUNK) != 0)
			*junk_r = id;
	}
	view_names_end(&it);
	special_uses_fini(&uses);
	buffer_fini(&owner);
	return true;
}

static int64_t junk_activity(struct store_view *v, mailbox_id_t junk)
{
	struct view_messages it;
	struct message m;
	int64_t activity = 0;

	view_newest_messages(v, junk, JUNK_ACTIVITY_WINDOW, &it);
	while (view_messages_next(&it, &m))
		activity = MAX(activity, was_moved_here(&m) ? m.savedate : 1);
	view_messages_end(&it);
	return activity;
}

static int compare_teachers(const void *left, const void *right)
{
	const struct teacher *a = left, *b = right;

	if (a->activity != b->activity)
		return a->activity > b->activity ? -1 : 1;
	return (a->inbox > b->inbox) - (a->inbox < b->inbox);
}

static void keep_most_active_teachers(struct lesson_search *s)
{
	qsort(s->teachers, s->teacher_count, sizeof(*s->teachers), compare_teachers);
	s->teacher_count = MIN(s->teacher_count, MAX_TEACHERS);
}

static bool find_teachers(struct lesson_search *s)
{
	struct name_walk w = { .stores = s->task->backend->stores };
	mailbox_id_t junk;
	size_t users = 0;

	while (task_may_continue(s->task) && name_walk_next(&w)) {
		if (!find_teacher_junk(s->task->backend, w.view, w.name, &junk))
			continue;
		if (s->teacher_count == 2 * MAX_TEACHERS)
			keep_most_active_teachers(s);
		s->teachers[s->teacher_count++] =
			(struct teacher){ .inbox = w.id, .activity = junk != 0 ? junk_activity(w.view, junk) : 0 };
		if (++users % USERS_PER_PAUSE == 0) {
			name_walk_pause(&w);
			(void)task_sleep(s->task, CHOICE_PAUSE_MS);
		}
	}
	keep_most_active_teachers(s);
	return name_walk_end(&w) || fault_set(&s->task->why, FAULT_OPERATOR, "the index cannot be read");
}

/* SOURCES: the message is no candidate. */
static enum lesson_source source_of_message(const struct message *m, bool is_in_junk)
{
	if ((m->flags & IMAP_FLAG_DELETED) != 0 || m->size > MAX_LESSON_SIZE)
		return SOURCES;
	if (is_in_junk)
		return was_moved_here(m) ? MOVED_TO_JUNK : STORED_IN_JUNK;
	if (was_moved_here(m))
		return MOVED_TO_INBOX;
	return (m->flags & IMAP_FLAG_SEEN) != 0 ? READ_IN_INBOX : UNREAD;
}

static void add_folder_candidates(struct lesson_search *s, struct store_view *v, struct teacher *teacher,
                                  mailbox_id_t mailbox, bool is_junk)
{
	const int64_t oldest = clock_wall_s() - MAX_KEPT_MAIL_AGE_S;
	struct view_messages it;
	struct message m;

	view_newest_messages(v, mailbox, CANDIDATE_WINDOW, &it);
	while (view_messages_next(&it, &m)) {
		const enum lesson_source source = source_of_message(&m, is_junk);
		struct candidate_list *list;

		if (source == SOURCES)
			continue;
		list = &s->candidates[source];
		list->at = must_grow(list->at, list->count, &list->cap, sizeof(*list->at));
		list->at[list->count++] = (struct lesson_candidate){ .lesson = { mailbox, m.uid, m.savedate, is_junk,
			                                                         false },
			                                             .body = m.body,
			                                             .teacher = teacher,
			                                             .is_recent = m.internaldate >= oldest };
	}
	view_messages_end(&it);
}

static int compare_lesson_candidates(const void *left, const void *right)
{
	const struct lesson_candidate *a = left, *b = right;

	if (a->rank != b->rank)
		return a->rank < b->rank ? -1 : 1;
	if (a->lesson.savedate != b->lesson.savedate)
		return a->lesson.savedate > b->lesson.savedate ? -1 : 1;
	return (a->body < b->body) - (a->body > b->body);
}

/* The candidates from FIRST on belong to one user. */
static void rank_teacher_candidates(struct candidate_list *list, size_t first)
{
	if (list->count > first)
		qsort(list->at + first, list->count - first, sizeof(*list->at), compare_lesson_candidates);
	list->count = MIN(list->count, first + MAX_CANDIDATES);
	for (size_t i = first; i < list->count; i++)
		list->at[i].rank = i - first;
}

static bool add_teacher_candidates(struct lesson_search *s, struct teacher *teacher)
{
	struct store_view *v = backend_view(s->task->backend, &s->task->why);
	mailbox_id_t junk;
	struct mailbox inbox;
	size_t first[SOURCES];

	if (v == NULL)
		return false;
	for (size_t i = 0; i < SOURCES; i++)
		first[i] = s->candidates[i].count;
	if (store_view_mailbox_by_id(v, teacher->inbox, &inbox, NULL) == STORE_OK &&
	    find_teacher_junk(s->task->backend, v, arena_copy(&s->arena, inbox.name), &junk)) {
		add_folder_candidates(s, v, teacher, teacher->inbox, false);
		if (junk != 0)
			add_folder_candidates(s, v, teacher, junk, true);
	}
	store_view_close(&v);
	for (size_t i = 0; i < SOURCES; i++)
		rank_teacher_candidates(&s->candidates[i], first[i]);
	return task_sleep(s->task, CHOICE_PAUSE_MS);
}

/* ---- the headers ---- */

bool lesson_choice_read(struct task *t, const struct chosen_lesson *lesson, struct body_range range, struct buffer *to)
{
	enum body_result result = BODY_GONE;
	struct body_handle h;
	struct mailbox box;
	struct message m;
	struct fault why;
	struct store_view *v = backend_view(t->backend, &t->why);

	if (v == NULL)
		return false;
	if (store_view_mailbox_by_id(v, lesson->mailbox, &box, NULL) == STORE_OK &&
	    !names_is_deleted(box.name, NULL, NULL) &&
	    store_view_message(v, lesson->mailbox, lesson->uid, &m, NULL) == STORE_OK)
		result = body_of(v, &m, &h, &why);
	store_view_close(&v);
	if (result == BODY_OK)
		result = body_read_blocking(&h, range, to, &why);
	if (result != BODY_FAILED && result != BODY_UNAVAILABLE)
		return true;
	t->why = why;
	return false;
}

static void add_first_host(struct buffer *to, const struct mime_address *address)
{
	if (to->n == 0)
		buffer_add(to, address->host);
}

/* Only the last two labels count, because a sender can invent any number of subdomains. */
static size_t *count_of_author_domain(struct lesson_search *s, struct bytes header)
{
	struct buffer host = { 0 };
	struct bytes domain;
	size_t *count, dot;

	mime_each_address(mime_field(header, "From"), add_first_host, &host);
	bytes_lower(host.p, buffer_bytes(&host));
	domain = buffer_bytes(&host);
	dot = bytes_rfind(domain, '.');
	if (dot < domain.n && bytes_rfind(bytes_sub(domain, 0, dot), '.') < dot)
		domain = bytes_from(domain, bytes_rfind(bytes_sub(domain, 0, dot), '.') + 1);
	if ((count = map_get(&s->by_domain, domain)) == NULL)
		(void)map_put(&s->by_domain, domain, count = arena_zalloc(&s->arena, sizeof(*count)));
	buffer_fini(&host);
	return count;
}

/* Whether the message is where a user has put it against the filter's verdict, or without one. */
static bool is_reported_by_user(enum lesson_source source, struct bytes header)
{
	if (source == MOVED_TO_JUNK)
		return !spam_has_flag(header);
	if (source == STORED_IN_JUNK) /* with a score, a script or a blocked sender has filed it */
		return !spam_has_flag(header) && mime_field(header, "X-Spam-Score").n == 0;
	return source == MOVED_TO_INBOX && spam_has_flag(header);
}

/* Users report too little good mail. Mail without a score has not come from outside, and is never disclosed. */
static bool is_good_kept_mail(enum lesson_source source, struct bytes header)
{
	const struct bytes score = bytes_trim(mime_field(header, "X-Spam-Score"));

	if (source < MOVED_TO_INBOX || score.n == 0 || spam_has_flag(header))
		return false;
	return source == MOVED_TO_INBOX ||
	       (score.p[0] == '-' && (source == READ_IN_INBOX || mime_field(header, "X-Roost-Verified-From").n > 0));
}

static bool may_use_kept_mail(const struct lesson_search *s, const struct lesson_candidate *c)
{
	return c->is_recent && c->lesson.savedate < s->kept_before;
}

static bool is_minority(size_t part, size_t all)
{
	return part < UNCONTESTED_LESSONS || part < all - part;
}

/* Everything that can be decided without the header. */
static bool is_lesson_wanted(const struct lesson_search *s, enum lesson_source source, const struct lesson_candidate *c)
{
	const bool is_spam = c->lesson.is_spam;
	const size_t count = s->of_kind[is_spam];

	return count < MAX_LESSONS_OF_KIND && (is_spam || count < s->of_kind[true] + MAX_HAM_LEAD) &&
	       is_minority(c->teacher->taught[is_spam], count) && (source < READ_IN_INBOX || may_use_kept_mail(s, c)) &&
	       (source != UNREAD || is_minority(s->unread_count, count));
}

/* Where a copy of C's message has been chosen; else the end of the list. */
static struct lesson_candidate **place_among_chosen(struct lesson_search *s, const struct lesson_candidate *c)
{
	struct lesson_candidate **at = s->chosen;

	while (at < s->chosen + s->chosen_count &&
	       ((*at)->body != c->body || partition_of((*at)->lesson.mailbox) != partition_of(c->lesson.mailbox)))
		at++;
	return at;
}

/* Of a message's copies, one that was later copied from Junk to the INBOX prevails. */
static void consider_lesson(struct lesson_search *s, enum lesson_source source, struct lesson_candidate *c,
                            struct bytes header)
{
	struct lesson_candidate **place = place_among_chosen(s, c);
	const bool is_new = place == s->chosen + s->chosen_count;

	if (!is_new &&
	    (source != MOVED_TO_INBOX || !(*place)->lesson.is_spam || (*place)->lesson.savedate >= c->lesson.savedate))
		return;
	if (is_new && !is_reported_by_user(source, header)) {
		size_t *of_domain;

		if (!may_use_kept_mail(s, c) || !is_good_kept_mail(source, header) ||
		    *(of_domain = count_of_author_domain(s, header)) == MAX_KEPT_MAIL_OF_DOMAIN)
			return;
		++*of_domain;
		c->lesson.is_kept = true;
	}
	if (is_new)
		s->chosen_count++;
	else
		s->of_kind[true]--;
	*place = c;
	s->of_kind[c->lesson.is_spam]++;
	c->teacher->taught[c->lesson.is_spam]++;
	s->unread_count += source == UNREAD;
}

static bool choose_from_source(struct lesson_search *s, enum lesson_source source)
{
	const struct candidate_list *list = &s->candidates[source];
	struct buffer text = { 0 };
	bool ok = true;

	if (list->count > 0)
		qsort(list->at, list->count, sizeof(*list->at), compare_lesson_candidates);
	for (size_t i = 0, reads = 0; ok && i < list->count && reads < MAX_HEADER_READS; i++) {
		struct lesson_candidate *c = &list->at[i];

		if (!is_lesson_wanted(s, source, c))
			continue;
		reads++;
		buffer_clear(&text);
		ok = lesson_choice_read(s->task, &c->lesson, (struct body_range){ 0, LESSON_HEADER_BYTES }, &text) &&
		     task_sleep(s->task, CHOICE_PAUSE_MS);
		/* The filter's fields may follow a sender's long ones. */
		if (ok && text.n > 0 && mime_header_of(buffer_bytes(&text)).n < LESSON_HEADER_BYTES)
			consider_lesson(s, source, c, mime_header_of(buffer_bytes(&text)));
	}
	buffer_fini(&text);
	return ok;
}

static void alternate_lessons(const struct lesson_search *s, struct lesson_choice *choice)
{
	size_t next[2] = { 0 };

	choice->lessons = must_calloc(s->chosen_count + 1, sizeof(*choice->lessons));
	for (bool is_spam = true; choice->count < s->chosen_count; is_spam = !is_spam) {
		size_t *i = &next[is_spam];

		while (*i < s->chosen_count && s->chosen[*i]->lesson.is_spam != is_spam)
			++*i;
		if (*i < s->chosen_count)
			choice->lessons[choice->count++] = s->chosen[(*i)++]->lesson;
	}
}

bool lesson_choice_make(struct task *t, int64_t kept_before, struct lesson_choice *choice_r)
{
	struct lesson_search *s = must_calloc(1, sizeof(*s));
	bool ok;

	*choice_r = (struct lesson_choice){ 0 };
	s->task = t;
	s->kept_before = kept_before;
	ok = find_teachers(s) && task_may_continue(t);
	for (size_t i = 0; ok && i < s->teacher_count; i++)
		ok = add_teacher_candidates(s, &s->teachers[i]);
	for (enum lesson_source source = 0; ok && source < SOURCES; source++)
		ok = choose_from_source(s, source);
	if (ok)
		alternate_lessons(s, choice_r);
	for (size_t i = 0; i < SOURCES; i++)
		free(s->candidates[i].at);
	map_fini(&s->by_domain);
	arena_fini(&s->arena);
	free(s);
	return ok;
}
