/* dir_contests.c - an old copy of the directory may list an INBOX at its former server. The home is then refused the
 * name, and asks again after a pause. Its report lacks the INBOX, but the account is not missing. */
#include <stdlib.h>

#include "alloc.h"
#include "dir_accounts_private.h"
#include "location.h"

#define CONTEST_MS 120000 /* twice a member's longest pause */

struct inbox_contest {
	char *server;
	uint64_t until_ms;
};

static void free_contest(struct inbox_contest *c)
{
	if (c != NULL)
		free(c->server);
	free(c);
}

void contests_note_refusal(struct dir_accounts *a, const struct dir_change *c)
{
	struct buffer user = { 0 };
	struct inbox_contest *contest;

	if (c->command != RECORD_RESERVE || !c->has_joined || c->before.state == RECORD_NONE ||
	    location_same_server(location_of(c->before.location).server, c->server) ||
	    a->contests.n >= ACCOUNTS_MAX_QUEUED)
		return;
	contest = must_alloc(sizeof(*contest));
	*contest = (struct inbox_contest){ bytes_to_str(c->server), loop_now_ms(a->dir->loop) + CONTEST_MS };
	(void)inbox_owner(c->name, &user);
	free_contest(map_put(&a->contests, buffer_bytes(&user), contest));
	buffer_fini(&user);
}

bool contests_await_home(struct dir_accounts *a, struct bytes user, struct bytes home, const struct record *inbox)
{
	const struct inbox_contest *c = map_get(&a->contests, user);

	if (c != NULL && c->until_ms > loop_now_ms(a->dir->loop) && location_same_server(bytes_of(c->server), home) &&
	    !(inbox->state == RECORD_ACTIVE && location_same_server(location_of(inbox->location).server, home)))
		return true;
	free_contest(map_take(&a->contests, user));
	return false;
}

void contests_fini(struct dir_accounts *a)
{
	MAP_EACH (entry, &a->contests)
		free_contest(entry.value);
	map_fini(&a->contests);
}
