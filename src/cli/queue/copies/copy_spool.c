/* copy_spool.c - the changes that the service makes in Postfix's directories, and its own files there.
 *
 * A message that is taken over keeps its queue id, and goes directly to `incoming` or `hold`. Through `maildrop`,
 * Postfix would expand its aliases again and change its header, and could not keep it on hold.
 *
 * A *parked* message is on hold while the host does not know whether another one has taken it over. A list has its
 * former place, and is synced before any message moves.
 *
 * The *known* ids are empty files. They tell a message that Postfix has delivered from one that the disk has lost, as
 * when it is restored from a snapshot. They are not synced, because a missing one can at worst repeat a delivery. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "account.h"
#include "chars.h"
#include "copy_service.h"
#include "file.h"

#define PARKED_FILE COPY_DIR "/parked"
#define DEFERS_FILE COPY_DIR "/defers" /* Postfix's settings and roost-copies-policy also name it */
#define KNOWN_DIR COPY_DIR "/known"
#define HELD_ENDING ".held"
#define MAX_PARKED_LIST (1u << 30)
#define MIN_LONG_ID 12

struct spool_path {
	char text[QUEUE_MAX_DIRECTORY + 64];
};

static struct spool_path spool_path(const char *directory, const char *id, const char *ending)
{
	struct spool_path path;

	(void)snprintf(path.text, sizeof(path.text), "%s/%s%s", directory, id, ending);
	return path;
}

static bool make_spool_directory(const char *name, uid_t owner, struct fault *why)
{
	struct stat st;

	return ((mkdir(name, 0700) == 0 || errno == EEXIST) && lstat(name, &st) == 0 &&
	        (st.st_uid == owner || lchown(name, owner, (gid_t)-1) == 0)) ||
	       fault_errno(why, FAULT_OPERATOR, errno, "cannot create %s in Postfix's queue", name);
}

bool copy_spool_enter(const struct postfix_queue *q, struct fault *why)
{
	if (chdir(q->directory) != 0)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s", q->directory);
	return make_spool_directory(COPY_DIR, q->owner, why) && make_spool_directory("hold", q->owner, why);
}

char *copy_spool_identity(struct fault *why)
{
	char made[ACCOUNT_ID_LENGTH + 1], *identity = NULL;
	struct buffer text = { 0 };
	struct bytes found;

	account_new_id(made);
	if (!file_make_dirs(COPY_ARRIVING_DIR, 0700, why) ||
	    (access(COPY_IDENTITY_FILE, F_OK) != 0 &&
	     !(file_replace(COPY_IDENTITY_FILE, bytes_of(made), 0600, why) && file_sync_dir(".", why))) ||
	    !file_read_all(COPY_IDENTITY_FILE, sizeof(made), &text, NULL, why))
		return NULL;
	found = bytes_trim(buffer_bytes(&text));
	if (found.n == ACCOUNT_ID_LENGTH && chars_are_alnum_or(found, ""))
		identity = bytes_to_str(found);
	else
		(void)fault_set(why, FAULT_OPERATOR, COPY_IDENTITY_FILE " in Postfix's queue is damaged; remove it");
	buffer_fini(&text);
	return identity;
}

/* A short id has only hexadecimal digits, and a long one has a z before its inode number. */
bool copy_spool_is_unique_id(struct bytes id, struct fault *why)
{
	return (id.n >= MIN_LONG_ID && bytes_find(id, 'z') < id.n) ||
	       fault_set(why, FAULT_OPERATOR, "Postfix needs enable_long_queue_ids = yes");
}

bool copy_spool_read(int fd, struct buffer *to, struct fault *why)
{
	struct stat st;

	if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size == 0 || st.st_size > COPY_MAX_FILE)
		return fault_set(why, FAULT_LIMIT, "a queue file is empty, or larger than 1 GiB");
	if (!file_pread(fd, buffer_reserve(to, (size_t)st.st_size), (size_t)st.st_size, 0, "a queue file", why))
		return false;
	to->n += (size_t)st.st_size;
	return true;
}

bool copy_spool_sync(struct fault *why)
{
	int fd = file_open(".", O_RDONLY | O_DIRECTORY, 0, why);
	const bool ok = fd >= 0 &&
	                (syncfs(fd) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "cannot sync the queue"));

	file_close(&fd);
	return ok;
}

bool copy_spool_sync_deliveries(struct fault *why)
{
	return file_sync_dir("active", why);
}

bool copy_spool_wake_postfix(void)
{
	return queue_await(queue_spawn((const char *const[]){ "postkick", "public", "qmgr", "I", NULL }, -1, -1, NULL));
}

/* ---- known ids ---- */

bool copy_spool_create_known(struct fault *why)
{
	return file_make_dirs(KNOWN_DIR, 0700, why);
}

bool copy_spool_has_known(void)
{
	return access(KNOWN_DIR, F_OK) == 0;
}

void copy_spool_add_known(const char *id)
{
	int fd = file_open(spool_path(KNOWN_DIR, id, "").text, O_WRONLY | O_CREAT | O_NOFOLLOW, 0600, NULL);

	file_close(&fd);
}

void copy_spool_remove_known(const char *id)
{
	(void)file_remove_in(KNOWN_DIR, id, NULL);
}

bool copy_spool_load_known(struct copy_service *s, struct fault *why)
{
	DIR *dir = opendir(KNOWN_DIR);

	if (dir == NULL)
		return errno == ENOENT || fault_errno(why, FAULT_OPERATOR, errno, KNOWN_DIR);
	for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
		if (queue_id_is_valid(bytes_of(entry->d_name)))
			copy_entry_of(s, bytes_of(entry->d_name))->may_be_stored = true;
	}
	(void)closedir(dir);
	return true;
}

/* ---- arriving messages ---- */

bool copy_spool_write_arriving(const char *id, bool is_held, struct bytes file, struct fault *why)
{
	const struct spool_path path = spool_path(COPY_ARRIVING_DIR, id, is_held ? HELD_ENDING : "");
	int fd = file_open(path.text, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, 0700, why);
	const bool ok = fd >= 0 && ((queue_write(fd, file) && fchmod(fd, 0700) == 0) ||
	                            fault_errno(why, FAULT_OPERATOR, errno, "%s", path.text));

	file_close(&fd);
	if (!ok)
		(void)unlink(path.text);
	return ok;
}

bool copy_spool_admit(const char *id, bool is_held, struct fault *why)
{
	const struct spool_path from = spool_path(COPY_ARRIVING_DIR, id, is_held ? HELD_ENDING : "");

	return rename(from.text, spool_path(is_held ? "hold" : "incoming", id, "").text) == 0 ||
	       fault_errno(why, FAULT_OPERATOR, errno, "cannot move %s", from.text);
}

bool copy_spool_settle_arrivals(const struct map *own, struct fault *why)
{
	DIR *dir = opendir(COPY_ARRIVING_DIR);
	bool ok = dir != NULL || fault_errno(why, FAULT_OPERATOR, errno, COPY_ARRIVING_DIR), has_admitted = false;

	for (const struct dirent *entry; ok && (entry = readdir(dir)) != NULL;) {
		struct bytes ending = bytes_of(entry->d_name);
		const struct bytes id = bytes_cut(&ending, '.');
		char name[33];

		if (!queue_id_is_valid(id))
			continue;
		(void)snprintf(name, sizeof(name), "%.*s", BYTES_FMT(id));
		if (map_get(own, id) != NULL) {
			copy_spool_add_known(name);
			ok = copy_spool_admit(name, ending.n > 0, why);
			has_admitted = true;
		} else {
			ok = file_remove_in(COPY_ARRIVING_DIR, entry->d_name, why);
		}
	}
	if (dir != NULL)
		(void)closedir(dir);
	if (has_admitted)
		(void)copy_spool_wake_postfix();
	return ok;
}

/* ---- parking ---- */

/* The list has a line DIRECTORY/ID for each message. */
static bool read_parked_list(struct buffer *to, struct fault *why)
{
	int error = 0;

	return file_read_all(PARKED_FILE, MAX_PARKED_LIST, to, &error, why) || error == ENOENT;
}

static bool has_left_directory(const struct copy_entry *e)
{
	return rename(spool_path(e->directory, e->id, "").text, spool_path("hold", e->id, "").text) != 0;
}

bool copy_spool_park(struct copy_entry *const *entries, size_t count, struct fault *why)
{
	struct buffer list = { 0 };
	bool ok = read_parked_list(&list, why);

	for (size_t i = 0; i < count; i++)
		buffer_addf(&list, "%s/%s\n", entries[i]->directory, entries[i]->id);
	ok = ok && file_replace(PARKED_FILE, buffer_bytes(&list), 0600, why);
	/* The next scan finds a file that Postfix has moved meanwhile. */
	for (size_t i = 0; ok && i < count; i++)
		entries[i]->is_parked = !has_left_directory(entries[i]);
	buffer_fini(&list);
	return ok;
}

/* Postfix looks at `active` only when it starts, and removes the subdirectories of `deferred` that it does not need. */
static bool unpark_message(const char *place, struct fault *why)
{
	const char *slash = strrchr(place, '/'), *id = slash != NULL ? slash + 1 : "";
	const struct spool_path held = spool_path("hold", id, "");

	return !queue_id_is_valid(bytes_of(id)) ||
	       (bytes_starts(bytes_of(place), BYTES_LIT("deferred/")) && rename(held.text, place) == 0) ||
	       rename(held.text, spool_path("incoming", id, "").text) == 0 || errno == ENOENT ||
	       fault_errno(why, FAULT_OPERATOR, errno, "cannot move %s", held.text);
}

bool copy_spool_unpark(struct fault *why)
{
	struct buffer list = { 0 };
	bool ok = read_parked_list(&list, why);

	for (struct bytes rest = buffer_bytes(&list); ok && rest.n > 0;) {
		char *place = bytes_to_str(bytes_cut(&rest, '\n'));

		ok = unpark_message(place, why);
		free(place);
	}
	if (ok && list.n > 0) {
		ok = copy_spool_sync(why) && file_remove_in(".", PARKED_FILE, why) && file_sync_dir(COPY_DIR, why);
		(void)copy_spool_wake_postfix();
	}
	buffer_fini(&list);
	return ok;
}

uint64_t copy_spool_count_parked(void)
{
	struct buffer list = { 0 };
	uint64_t count = 0;

	(void)read_parked_list(&list, NULL);
	for (struct bytes rest = buffer_bytes(&list); rest.n > 0; (void)bytes_cut(&rest, '\n'))
		count++;
	buffer_fini(&list);
	return count;
}

/* ---- removing ---- */

struct spool_removal {
	const struct map *ids;
	size_t count;
	int error;
};

static void remove_message_logs(const char *id)
{
	char directory[] = "defer/0";

	for (const char *digit = "0123456789ABCDEF"; *digit != '\0'; digit++) {
		directory[sizeof(directory) - 2] = *digit;
		if (unlink(spool_path(directory, id, "").text) == 0)
			break;
	}
	(void)unlink(spool_path("bounce", id, "").text);
	(void)unlink(spool_path("trace", id, "").text);
}

static bool remove_listed_file(void *arg, const struct queued_file *file)
{
	struct spool_removal *r = arg;

	if (map_get(r->ids, bytes_of(file->id)) == NULL)
		return true;
	if (unlinkat(file->directory, file->id, 0) == 0) {
		remove_message_logs(file->id);
		r->count++;
	} else if (errno != ENOENT) {
		r->error = errno;
	}
	return r->error == 0;
}

/* The second scan finds what Postfix has moved during the first. */
bool copy_spool_remove(const struct postfix_queue *q, const struct map *ids, size_t *count, struct fault *why)
{
	struct spool_removal r = { .ids = ids };
	bool ok = true;

	for (int scan = 0; ok && scan < 2 && r.count < ids->n; scan++)
		ok = queue_scan(q, remove_listed_file, &r, why) &&
		     (r.error == 0 || fault_errno(why, FAULT_OPERATOR, r.error, "cannot remove a queue file"));
	*count += r.count;
	return ok && copy_spool_sync(why);
}

bool copy_spool_defers(void)
{
	return access(DEFERS_FILE, F_OK) == 0;
}

bool copy_spool_set_defers(bool defers, struct fault *why)
{
	return defers == copy_spool_defers() ||
	       (defers ? file_replace(DEFERS_FILE, BYTES_NONE, 0600, why) : file_remove_in(".", DEFERS_FILE, why));
}
