/* dir_scan_note.c - a clean stop leaves the users who still have to be checked, so that the next start needs no scan.
 *
 * The note (stop_note.h) is bound to the checksum of the directory, so an import, an old copy or a write by another
 * release voids it. In etcd, other mupdate servers may have left work, so there is no note. */
#include "account.h"
#include "change.h"
#include "cursor.h"
#include "dir_accounts_private.h"
#include "kv_verify.h"
#include "log.h"
#include "stop_note.h"

#define SCAN_NOTE "account-scan"
#define MAX_NOTED_USERS 1000

static bool are_open_checks_known(const struct dir_accounts *a)
{
	return a->are_kept && a->scan.phase == SCAN_IDLE && !a->scan.is_wanted && a->scan.overflowed.n == 0 &&
	       !a->scan.has_lost_check && a->inbox_updates == 0 && a->checks.n + a->scan.deferred.n <= MAX_NOTED_USERS;
}

/* The timer has stopped, so the last changes of the registry may not have caused their checks. */
static bool has_news_of_users(const struct registry_news *n)
{
	const struct bytes keys = buffer_bytes(&n->keys);

	return n->has_overflowed || bytes_search(keys, BYTES_LIT(ACCOUNT_RECORDS)) < keys.n ||
	       bytes_search(keys, BYTES_LIT(BUSY_RECORDS)) < keys.n;
}

static void add_noted_users(struct buffer *to, const struct map *users)
{
	MAP_EACH (user, users)
		buffer_add_bytes32(to, user.key);
}

void dir_accounts_leave_note(struct directory *d)
{
	const struct dir_accounts *a = d->accounts;
	struct buffer users = { 0 };
	uint64_t sum;

	if (a == NULL || d->is_on_etcd || !are_open_checks_known(a) || has_news_of_users(&a->news) ||
	    !kv_stored_sum(d->kv, &sum))
		return;
	add_noted_users(&users, &a->checks);
	add_noted_users(&users, &a->scan.deferred);
	stop_note_write(d->config, SCAN_NOTE, bytes_make(&sum, sizeof(sum)), buffer_bytes(&users));
	buffer_fini(&users);
}

void scan_resume(struct dir_accounts *a)
{
	struct buffer users = { 0 };
	const uint64_t sum = a->dir->opened_sum;
	const bool may_resume = sum != 0 && a->are_kept;
	struct bytes user;

	if (stop_note_take(a->dir->config, SCAN_NOTE, bytes_make(&sum, sizeof(sum)), &users) && may_resume) {
		a->scan.is_wanted = false;
		a->scan.is_resumed = true;
		for (struct cursor c = cursor_of(buffer_bytes(&users)); cursor_bytes32(&c, users.n, &user);)
			inboxes_check(a, user, 0);
		log_event(LOG_INFO, "directory.accounts.scanned", LOG_U64("deferred", a->checks.n),
		          LOG_STR("by", "note"));
	}
	buffer_fini(&users);
}
