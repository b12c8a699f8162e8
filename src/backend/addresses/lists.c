/* lists.c - a file is read each time. LDAP's answers are cached, and old ones count while LDAP gives none. */
#include "lists.h"

#include <errno.h>
#include <stdlib.h>

#include "alloc.h"
#include "backend_wing.h"
#include "clock.h"
#include "file.h"
#include "groups.h"
#include "groups_problems.h"
#include "log.h"
#include "mime_syntax.h"
#include "sieve.h"
#include "typed_text.h"
#include "view_others.h"
#include "words.h"

#define LIST_BYTES_MAX GROUPS_MAX_RESULT_BYTES
#define LISTS_CACHE_BYTES (32u << 20)
#define LISTS_LDAP_REST_MS 30000 /* after a search has hung: deliveries must not each wait for the timeout */
#define LISTS_URN BYTES_LIT("urn:ietf:params:sieve:")
#define LISTS_BOOK BYTES_LIT(":addrbook:")
#define LISTS_LDAP BYTES_LIT("ldap:")
#define LISTS_SOURCE "LDAP (Sieve lists)"

struct cached_list {
	struct list by_age;
	struct buffer key, members;
	bool is_known; /* MEMBERS are a result, perhaps an old one */
	uint64_t made_ms, retry_ms;
	unsigned failures; /* in a row, while LDAP was up */
};

struct lists {
	pthread_mutex_t lock; /* guards all below */
	struct map cached;    /* search and user -> struct cached_list, owned */
	struct list by_age;
	size_t bytes;
	bool is_down;
};

/* RFC 6134 section 2.5: a colon in front stands for the URN. */
static struct bytes short_list_name(struct bytes name)
{
	return bytes_starts_nocase(name, LISTS_URN) ? bytes_from(name, LISTS_URN.n - 1) : name;
}

static bool configured_list(const struct config *c, size_t i, const char **label_r, struct bytes *name_r,
                            struct bytes *source_r)
{
	const char *value;

	if (!config_family(c, "sieve_list-", i, label_r, &value))
		return false;
	*source_r = bytes_of(value);
	(void)words_next(source_r, name_r);
	*source_r = bytes_trim(*source_r);
	return true;
}

/* False: SOURCE is not ldap:BASE?ATTRIBUTE?FILTER. */
static bool read_list_search(struct bytes source, struct arena *a, struct groups_search *search_r)
{
	const struct bytes base = bytes_from(source, LISTS_LDAP.n);
	const struct bytes attribute = bytes_from(base, bytes_find(base, '?') + 1);
	const struct bytes filter = bytes_from(attribute, bytes_find(attribute, '?') + 1);

	if (!bytes_starts(source, LISTS_LDAP) || !bytes_starts(filter, BYTES_LIT("(")))
		return false;
	search_r->base = arena_str(a, bytes_sub(base, 0, bytes_find(base, '?')));
	search_r->attribute = arena_str(a, bytes_sub(attribute, 0, bytes_find(attribute, '?')));
	search_r->filter = arena_str(a, filter);
	return true;
}

static bool check_lists(const struct config *c, bool checks_searches, struct fault *why)
{
	struct groups_search search;
	struct arena a = { 0 };
	struct bytes name, source;
	const char *label;
	bool ok = true;

	for (size_t i = 0; ok && configured_list(c, i, &label, &name, &source); i++) {
		const char *key = arena_printf(&a, "sieve_list-%s", label);

		if (read_list_search(source, &a, &search))
			ok = !checks_searches || groups_search_check(c, key, &search, why);
		else if (!bytes_starts(source, BYTES_LIT("/")))
			ok = config_fault(c, key, why,
			                  "expected a list's name, then /PATH or ldap:BASE?ATTRIBUTE?(FILTER)");
	}
	arena_fini(&a);
	return ok;
}

bool lists_check(const struct config *c, struct fault *why)
{
	return check_lists(c, false, why);
}

bool lists_check_searches(const struct config *c, struct fault *why)
{
	return check_lists(c, true, why);
}

static void add_list_member(struct buffer *to, struct bytes member)
{
	member = typed_trim(member);
	if (member.n > 0 && bytes_find(member, '\n') == member.n) {
		buffer_add(to, member);
		buffer_add_u8(to, '\n');
	}
}

static void add_ldap_members(struct buffer *to, struct bytes values)
{
	while (values.n > 0)
		add_list_member(to, bytes_cut(&values, '\t'));
}

static bool add_file_members(struct buffer *to, struct bytes content, const char *path, struct fault *why)
{
	struct typed_text text;
	struct bytes line;

	if (!typed_text_open(&text, content, path, why))
		return fault_context(why, "%s", path);
	while (typed_text_entry(&text, &line))
		add_list_member(to, line);
	return true;
}

/* False: USER's name would lead into another directory. */
static bool write_list_path(struct buffer *to, struct bytes pattern, struct bytes user)
{
	const size_t at = bytes_rfind(user, '@');

	for (size_t i = 0; i < pattern.n; i++) {
		const uint8_t c = pattern.p[i] == '%' && i + 1 < pattern.n ? pattern.p[++i] : 0;
		const struct bytes part = c == 'U'   ? bytes_sub(user, 0, at)
		                          : c == 'd' ? bytes_from(user, at + 1)
		                                     : user;

		if (c != 'u' && c != 'U' && c != 'd')
			buffer_add_u8(to, pattern.p[i]);
		else if (bytes_find(part, '/') < part.n || bytes_find(part, '\0') < part.n ||
		         bytes_starts(part, BYTES_LIT(".")))
			return false;
		else
			buffer_add(to, part);
	}
	buffer_add_u8(to, '\0');
	return true;
}

/* A user need not have a file of his own. */
static bool read_list_file(struct bytes pattern, struct bytes user, struct buffer *members, struct fault *why)
{
	struct buffer path = { 0 }, text = { 0 };
	bool ok = true;
	int error;

	if (write_list_path(&path, pattern, user))
		ok = file_read_all((const char *)path.p, LIST_BYTES_MAX, &text, &error, why)
		             ? add_file_members(members, buffer_bytes(&text), (const char *)path.p, why)
		             : error == ENOENT && bytes_find(pattern, '%') < pattern.n;
	buffer_fini(&path);
	buffer_fini(&text);
	return ok;
}

static void uncache_list(struct lists *l, struct cached_list *c)
{
	(void)map_take(&l->cached, buffer_bytes(&c->key));
	list_remove(&c->by_age);
	l->bytes -= sizeof(*c) + 2 * c->key.cap + c->members.cap;
	buffer_fini(&c->key);
	buffer_fini(&c->members);
	free(c);
}

static void shrink_lists(struct lists *l, size_t bytes)
{
	while (l->bytes > bytes)
		uncache_list(l, LIST_OBJECT(list_shift(&l->by_age), struct cached_list, by_age));
}

static struct cached_list *cache_list(struct lists *l, struct bytes key, struct bytes values)
{
	struct cached_list *c = map_get(&l->cached, key);

	if (c != NULL)
		uncache_list(l, c);
	shrink_lists(l, LISTS_CACHE_BYTES);
	c = must_calloc(1, sizeof(*c));
	c->made_ms = clock_mono_ms();
	buffer_add(&c->key, key);
	add_ldap_members(&c->members, values);
	(void)map_put(&l->cached, key, c);
	list_push(&l->by_age, &c->by_age);
	l->bytes += sizeof(*c) + 2 * c->key.cap + c->members.cap;
	return c;
}

/* The error is this search's alone. Without a delay, each delivery would repeat it. */
static void note_list_failure(struct lists *l, struct bytes key, struct bytes user, struct fault *why)
{
	struct cached_list *c = map_get(&l->cached, key);

	if (c == NULL)
		c = cache_list(l, key, BYTES_NONE);
	(void)fault_context(why, "%.*s", BYTES_FMT(bytes_sub(key, 0, bytes_find(key, '?'))));
	if (c->failures++ == 0)
		log_event(LOG_WARNING, "groups.lookup.failed", LOG_STR("source", LISTS_SOURCE), LOG_BYTES("user", user),
		          LOG_FAULT(why));
	c->retry_ms = clock_mono_ms() + groups_retry_delay_ms(c->failures);
	groups_problem_set(LISTS_SOURCE, key, why, false);
}

static void note_ldap_state(struct lists *l, bool is_down, const struct fault *why)
{
	if (is_down && !l->is_down)
		log_event(LOG_WARNING, "groups.source.failed", LOG_STR("source", LISTS_SOURCE), LOG_FAULT(why));
	else if (!is_down && l->is_down)
		log_event(LOG_INFO, "groups.source.back", LOG_STR("source", LISTS_SOURCE));
	if (is_down)
		groups_problem_set(LISTS_SOURCE, BYTES_NONE, why, false);
	else
		groups_problem_clear(LISTS_SOURCE, BYTES_NONE);
	l->is_down = is_down;
}

/* The pause is for all users of this list, and is kept under the list's SOURCE. Other lists may be quick. */
static void pause_list(struct lists *l, struct bytes source)
{
	struct cached_list *c = map_get(&l->cached, source);

	(c != NULL ? c : cache_list(l, source, BYTES_NONE))->retry_ms = clock_mono_ms() + LISTS_LDAP_REST_MS;
}

/* Under the lock, which is released while LDAP is asked. */
static void refresh_list(struct backend *b, struct bytes source, const struct groups_search *search, struct bytes user,
                         struct bytes key, struct fault *why)
{
	const struct cached_list *paused = map_get(&b->lists->cached, source);
	const uint64_t began_ms = clock_mono_ms();
	struct buffer values = { 0 };
	bool ok;

	if (paused != NULL && began_ms < paused->retry_ms) {
		(void)fault_set(why, FAULT_TRANSIENT, "LDAP does not answer");
		return;
	}
	(void)pthread_mutex_unlock(&b->lists->lock);
	ok = groups_search(b->cfg, search, user, &values, why);
	(void)pthread_mutex_lock(&b->lists->lock);
	note_ldap_state(b->lists, !ok && why->kind == FAULT_TRANSIENT, why);
	if (ok) {
		cache_list(b->lists, key, buffer_bytes(&values))->is_known = true;
		groups_problem_clear(LISTS_SOURCE, key);
	} else if (why->kind != FAULT_TRANSIENT) {
		note_list_failure(b->lists, key, user, why);
	} else if (clock_mono_ms() - began_ms > 500) {
		pause_list(b->lists, source);
	}
	buffer_fini(&values);
}

static bool read_list(struct backend *b, struct bytes source, struct bytes user, struct arena *a,
                      struct buffer *members, struct fault *why)
{
	const struct cached_list *c;
	struct groups_search search;
	struct bytes key = source;
	bool is_known;

	if (!read_list_search(source, a, &search))
		return read_list_file(source, user, members, why);
	if (bytes_find(source, '%') < source.n)
		key = bytes_of(arena_printf(a, "%.*s\n%.*s", BYTES_FMT(source), BYTES_FMT(user)));
	(void)pthread_mutex_lock(&b->lists->lock);
	c = map_get(&b->lists->cached, key);
	if (c != NULL && clock_mono_ms() < c->retry_ms)
		(void)fault_set(why, FAULT_TRANSIENT, "its last search in LDAP has failed");
	else if (c == NULL || !c->is_known ||
	         clock_mono_ms() - c->made_ms >= config_number(b->cfg, "sieve_list_cache_s") * 1000)
		refresh_list(b, source, &search, user, key, why);
	c = map_get(&b->lists->cached, key);
	is_known = c != NULL && c->is_known;
	if (is_known)
		buffer_add(members, buffer_bytes(&c->members));
	(void)pthread_mutex_unlock(&b->lists->lock);
	return is_known;
}

bool lists_members(struct backend *b, struct bytes user, struct bytes name, struct arena *a, struct bytes *members_r,
                   struct fault *why)
{
	struct bytes known, source;
	const char *label;

	*members_r = BYTES_NONE;
	why->kind = FAULT_NONE;
	for (size_t i = 0; configured_list(b->cfg, i, &label, &known, &source); i++) {
		struct buffer members = { 0 };

		if (!bytes_equal_nocase(short_list_name(known), short_list_name(name)))
			continue;
		if (read_list(b, source, user, a, &members, why)) {
			why->kind = FAULT_NONE;
			*members_r = arena_copy(a, buffer_bytes(&members));
		}
		buffer_fini(&members);
		return why->kind == FAULT_NONE;
	}
	return false;
}

bool lists_book_members(struct backend *b, struct book_list_request *q, struct bytes name,
                        struct sieve_members *members_r, struct fault *why)
{
	const struct bytes list = short_list_name(name);

	if (!bytes_starts_nocase(list, LISTS_BOOK))
		return false;
	BACKEND_WINGS_EACH (wing, b, book_members)
		return wing->book_members(b, q, bytes_from(list, LISTS_BOOK.n), members_r, why);
	return false;
}

struct lists *lists_new(const struct config *c)
{
	struct lists *l = must_calloc(1, sizeof(*l));
	struct fault why;

	if (!lists_check_searches(c, &why))
		log_event(LOG_WARNING, "groups.config.wrong", LOG_FAULT(&why));
	(void)pthread_mutex_init(&l->lock, NULL);
	list_init(&l->by_age);
	return l;
}

void lists_free(struct lists **l)
{
	if (*l == NULL)
		return;
	shrink_lists(*l, 0);
	map_fini(&(*l)->cached);
	(void)pthread_mutex_destroy(&(*l)->lock);
	free(*l);
	*l = NULL;
}
