/* groups_file.c - the file in memory: the groups of each user, with all names in their canonical form. */
#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "groups_private.h"
#include "log.h"
#include "reload_state.h"
#include "typed_table.h"
#include "user_name.h"
#include "words.h"

#define FILE_MAX (64 * 1024 * 1024)
#define LOOK_AGAIN_MS 1000

struct groups_file {
	const struct config *config;
	char *path;
	pthread_mutex_t lock; /* guards all below */
	struct map members;   /* user -> struct buffer: a TAB, and each group with a TAB behind it */
	struct stat seen;
	uint64_t looked_ms;
};

static struct bytes canonical_member(const struct config *c, struct bytes user, struct buffer *scratch)
{
	buffer_clear(scratch);
	user_name_canonical(c, user_name_short(c, user), scratch);
	return buffer_bytes(scratch);
}

static void add_to_group_list(const struct config *c, struct bytes group, struct buffer *list)
{
	if (list->n == 0)
		buffer_add_u8(list, '\t');
	user_name_canonical(c, user_name_short(c, group), list);
	buffer_add_u8(list, '\t');
}

static void free_group_list(void *list)
{
	buffer_fini(list);
	free(list);
}

static size_t count_memberships(const struct map *members)
{
	size_t count = 0;

	MAP_EACH (e, members) {
		for (struct bytes list = bytes_from(buffer_bytes(e.value), 1); list.n > 0; count++)
			(void)bytes_cut(&list, '\t');
	}
	return count;
}

static bool add_members(const struct groups_file *f, struct bytes group, struct bytes list, struct map *to,
                        struct fault *why)
{
	struct buffer key = { 0 }, members = { 0 };
	struct bytes rest, user;
	bool has_remark, ok;

	group = typed_trim(group);
	(void)typed_unquote(group, &group);
	if (group.n == 0 || bytes_find(group, '\t') < group.n || bytes_find(group, '\0') < group.n)
		return fault_set(why, FAULT_OPERATOR, "expected \"GROUP: USER USER ...\"");
	ok = typed_list(list, TYPED_NAMES, &members, &has_remark, why);
	rest = buffer_bytes(&members);
	while (ok && words_next(&rest, &user)) {
		struct buffer *groups = map_get(to, canonical_member(f->config, user, &key));

		if (groups == NULL) {
			groups = must_calloc(1, sizeof(*groups));
			(void)map_put(to, buffer_bytes(&key), groups);
		}
		add_to_group_list(f->config, group, groups);
	}
	buffer_fini(&key);
	buffer_fini(&members);
	return ok;
}

/* NAME, without the password and number that /etc/group has behind it. */
static struct bytes without_system_fields(struct bytes name)
{
	const size_t first = bytes_find(name, ':'), last = bytes_rfind(name, ':');
	const struct bytes password = bytes_sub(name, first + 1, last - first - 1);
	uint64_t number;

	if (first == last || bytes_find(password, ':') < password.n ||
	    !bytes_to_u64(bytes_from(name, last + 1), UINT32_MAX, &number))
		return name;
	/* A group may be called course:math:101. */
	if (password.n > 0 && !bytes_equal_str(password, "x") && bytes_find(BYTES_LIT("*!$"), password.p[0]) == 3)
		return name;
	return bytes_sub(name, 0, first);
}

/* Whether NAME, which ends at the line's last colon, may be "GROUP: USER (REMARK" instead. */
static bool may_end_in_remark(struct bytes name)
{
	const struct bytes rest = bytes_from(name, bytes_find(name, ':'));
	const struct bytes opened = bytes_from(rest, bytes_rfind(rest, '('));

	return (opened.n > 0 && bytes_find(opened, ')') == opened.n) || bytes_find(rest, ';') < rest.n ||
	       bytes_search(rest, BYTES_LIT(" //")) < rest.n;
}

static bool read_line(const struct groups_file *f, struct bytes line, struct map *to, struct fault *why)
{
	/* Both a group's name and a remark may contain ':'. */
	const struct bytes behind = bytes_from(line, bytes_find(line, ':'));
	const size_t end = bytes_rfind(bytes_sub(line, 0, line.n - behind.n + typed_before_remark(behind).n), ':');

	if (may_end_in_remark(bytes_sub(line, 0, end)))
		return fault_set(why, FAULT_OPERATOR, "a remark that contains ':' must begin with \" #\"");
	return add_members(f, behind.n > 0 ? without_system_fields(bytes_sub(line, 0, end)) : BYTES_NONE,
	                   bytes_from(line, end + 1), to, why);
}

static bool read_row(const struct groups_file *f, const struct typed_table *table, struct bytes line, struct map *to,
                     struct fault *why)
{
	struct arena a = { 0 };
	struct bytes cells[2];
	bool ok = typed_table_row(table, &a, line, cells, why) &&
	          (cells[0].n + cells[1].n == 0 || add_members(f, cells[0], cells[1], to, why));

	arena_fini(&a);
	return ok;
}

static bool read_groups(const struct groups_file *f, struct bytes content, struct map *to, struct fault *why)
{
	static const char *const titles[] = { "group groupname", "member members user users username", NULL };
	struct typed_text text;
	struct typed_table table;
	struct bytes line;
	bool ok = typed_text_open(&text, content, f->path, why) && typed_table_begin(&table, &text, titles, why);

	while (ok && typed_text_entry(&text, &line))
		ok = table.has_header ? read_row(f, &table, line, to, why) : read_line(f, line, to, why);
	return ok || typed_text_fault(&text, why);
}

static bool load(const struct groups_file *f, struct map *to, struct fault *why)
{
	struct buffer text = { 0 };
	bool ok = file_read_all(f->path, FILE_MAX, &text, NULL, why) && read_groups(f, buffer_bytes(&text), to, why);

	buffer_fini(&text);
	if (!ok)
		map_fini_with(to, free_group_list);
	return ok;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec &&
	       a->st_ino == b->st_ino && a->st_size == b->st_size;
}

/* IS_RETRY: read the file even if it has not changed. */
static void look_again(struct groups_file *f, bool is_retry)
{
	uint64_t now = clock_mono_ms();
	struct map fresh = { 0 };
	struct fault why;
	struct stat st;
	bool is_changed;

	if (!is_retry && now - f->looked_ms < LOOK_AGAIN_MS)
		return;
	f->looked_ms = now;
	if (stat(f->path, &st) != 0)
		st = (struct stat){ 0 };
	is_changed = !is_same_file(&st, &f->seen);
	if (!is_changed && !is_retry)
		return;
	f->seen = st;
	if (!load(f, &fresh, &why)) {
		if (is_changed)
			log_event(LOG_ERROR, "groups.file.unreadable", LOG_FAULT(&why));
		reload_state_set(RELOAD_GROUPS, f->path);
		return;
	}
	reload_state_set(RELOAD_GROUPS, NULL);
	map_fini_with(&f->members, free_group_list);
	f->members = fresh;
	log_event(LOG_INFO, "groups.file.reloaded", LOG_STR("file", f->path),
	          LOG_U64("members", count_memberships(&fresh)));
}

struct groups_file *groups_file_open(const struct config *config, const char *path, struct fault *why)
{
	struct groups_file *f = must_calloc(1, sizeof(*f));

	f->config = config;
	f->path = must_strdup(path);
	(void)pthread_mutex_init(&f->lock, NULL);
	(void)stat(path, &f->seen);
	f->looked_ms = clock_mono_ms();
	if (!load(f, &f->members, why))
		groups_file_close(&f);
	return f;
}

void groups_file_close(struct groups_file **fp)
{
	struct groups_file *f = *fp;

	if (f == NULL)
		return;
	*fp = NULL;
	map_fini_with(&f->members, free_group_list);
	(void)pthread_mutex_destroy(&f->lock);
	free(f->path);
	free(f);
}

void groups_file_refresh(struct groups_file *f)
{
	(void)pthread_mutex_lock(&f->lock);
	look_again(f, reload_state_is_refused(RELOAD_GROUPS));
	(void)pthread_mutex_unlock(&f->lock);
}

/* The result is lent while the lock is held. */
static struct bytes group_list_of(struct groups_file *f, struct bytes user)
{
	struct buffer key = { 0 };
	const struct buffer *list;

	look_again(f, false);
	list = map_get(&f->members, canonical_member(f->config, user, &key));
	buffer_fini(&key);
	return list != NULL ? buffer_bytes(list) : BYTES_NONE;
}

bool groups_file_has(struct groups_file *f, struct bytes group, struct bytes user)
{
	struct buffer wanted = { 0 };
	struct bytes list;
	bool has;

	add_to_group_list(f->config, group, &wanted);
	(void)pthread_mutex_lock(&f->lock);
	list = group_list_of(f, user);
	has = bytes_find(group, '\t') == group.n && bytes_search(list, buffer_bytes(&wanted)) < list.n;
	(void)pthread_mutex_unlock(&f->lock);
	buffer_fini(&wanted);
	return has;
}

void groups_file_list(struct groups_file *f, struct bytes user, struct buffer *to)
{
	(void)pthread_mutex_lock(&f->lock);
	buffer_add(to, bytes_from(group_list_of(f, user), 1));
	(void)pthread_mutex_unlock(&f->lock);
}
