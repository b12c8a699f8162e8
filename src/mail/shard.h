/* shard.h - one event loop of a server, with the clients on it and the mailboxes that they watch. */
#ifndef ROOST_MAIL_SHARD_H
#define ROOST_MAIL_SHARD_H

#include <pthread.h>

#include "list.h"
#include "mail_server.h"
#include "map.h"

/* One loop and the clients on it. */
struct shard {
	struct mail_server *server;
	struct loop *loop;
	struct map clients; /* id -> struct client, lent by the session that embeds it */
	struct map watched; /* key -> struct watch, owned */
	atomic_size_t watch_count;
	bool is_ending; /* no new clients */

	pthread_mutex_t changes_lock; /* guards CHANGES */
	struct list changes;          /* of commits that watchers have yet to hear of; owned */
	atomic_size_t change_count;
};

void shard_init(struct shard *s, struct mail_server *server, struct loop *loop);
/* When its loop has ended. */
void shard_fini(struct shard *s);

/* Who wants to hear of changes: on its shard's loop, as all of it. Zeroed at first; the shard lends it while it
 * watches. */
struct watcher {
	struct list in_watch;
	uint64_t key; /* what is watched; 0: nothing */
	/* WHAT of MAILBOX was changed by a commit. It must not call watcher_set(), but for single mailboxes where it
	 * watches WATCH_LIST. */
	void (*changed)(struct watcher *w, mailbox_id_t mailbox, uint32_t what);
};

/* Have W, whose function is set, hear of changes of KEY: a mailbox's id, STORE_CHANGE_OF_SERVER,
 * store_change_of_user(), or WATCH_LIST: any mailbox that was made, removed, renamed, or got another ACL. 0: no more.
 */
#define WATCH_LIST (1ull << 61)
void watcher_set(struct shard *s, struct watcher *w, uint64_t key);

/* Tell watchers of all commits so far, before a command is read: its client may know of them from another connection.
 * Not from within a watcher. */
void shard_take_changes(struct shard *s);

/* From the writer's thread: mailboxes were changed. */
void shard_changed(struct shard *s, size_t partition, const struct store_changes *changes);

#endif
