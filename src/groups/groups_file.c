/* groups_file.c - the file in memory: a set of "GROUP TAB USER", as both are canonical. */
#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "alloc.h"
#include "clock.h"
#include "file.h"
#include "groups_private.h"
#include "log.h"
#include "reload_state.h"
#include "user_name.h"
#include "words.h"

#define FILE_MAX (64 * 1024 * 1024)
#define LOOK_AGAIN_MS 1000

struct groups_file {
	const struct config *config;
	char *path;
	pthread_mutex_t lock; /* guards all below */
	struct map members;
	struct stat seen;
	uint64_t looked_ms;
};

static void write_key(const struct config *c, struct bytes group, struct bytes user, struct buffer *to)
{
	user_name_canonical(c, user_name_short(c, group), to);
	buffer_add_u8(to, '\t');
	user_name_canonical(c, user_name_short(c, user), to);
}

static bool read_line(const struct groups_file *f, struct bytes line, struct map *to)
{
	/* Both a group's name and a remark may contain ':'. */
	const size_t first = bytes_find(line, ':');
	const size_t end = bytes_rfind(bytes_sub(line, 0, first + words_before_remark(bytes_from(line, first)).n), ':');
	struct bytes group = bytes_trim(bytes_sub(line, 0, end)), rest, user;
	struct buffer key = { 0 }, members = { 0 };

	if (end == line.n || group.n == 0 || bytes_find(group, '\t') < group.n)
		return false;
	(void)words_of_accounts(bytes_from(line, end + 1), &members);
	rest = buffer_bytes(&members);
	while (words_next(&rest, &user)) {
		buffer_clear(&key);
		write_key(f->config, group, user, &key);
		(void)map_put(to, buffer_bytes(&key), to);
	}
	buffer_fini(&key);
	buffer_fini(&members);
	return true;
}

static bool load(const struct groups_file *f, struct map *to, struct fault *why)
{
	struct buffer text = { 0 };
	bool ok = file_read_all(f->path, FILE_MAX, &text, NULL, why);
	struct bytes rest = buffer_bytes(&text);

	for (unsigned number = 1; ok && rest.n > 0; number++) {
		size_t n = bytes_find(rest, '\n');
		struct bytes line = bytes_trim(bytes_sub(rest, 0, n));

		if (line.n > 0 && line.p[0] != '#' && !read_line(f, line, to))
			ok = fault_set(why, FAULT_OPERATOR, "%s: line %u: expected \"GROUP: USER USER ...\"", f->path,
			               number);
		rest = bytes_from(rest, n + 1);
	}
	buffer_fini(&text);
	if (!ok)
		map_fini(to);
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
	map_fini(&f->members);
	f->members = fresh;
	log_event(LOG_INFO, "groups.file.reloaded", LOG_STR("file", f->path), LOG_U64("members", fresh.n));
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
	map_fini(&f->members);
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

bool groups_file_has(struct groups_file *f, struct bytes group, struct bytes user)
{
	struct buffer key = { 0 };
	bool has;

	write_key(f->config, group, user, &key);
	(void)pthread_mutex_lock(&f->lock);
	look_again(f, false);
	has = map_get(&f->members, buffer_bytes(&key)) != NULL;
	(void)pthread_mutex_unlock(&f->lock);
	buffer_fini(&key);
	return has;
}
