/* dir_registry.h - the registry's commands at the mupdate server (docs/internals/formats.md); on the loop. */
#ifndef ROOST_DIRECTORY_DIR_REGISTRY_H
#define ROOST_DIRECTORY_DIR_REGISTRY_H

#include "dir_session.h"
#include "registry_horizon.h"

void dir_registry_start(struct directory *d);
/* The shared store has been reached or lost. */
void dir_registry_reach_changed(struct directory *d);
/* A daemon's copy has been compared, here or at another mupdate server with the same etcd. */
void dir_registry_compared(struct directory *d);
/* S has ended. */
void dir_registry_left(struct dir_session *s);
/* Returns the next session that follows the registry, or NULL. IT starts zeroed. */
struct dir_session *dir_registry_next_follower(struct map_iter *it);
/* The highest version among the changes that they have been sent since the start. */
uint64_t dir_registry_pushed_position(void);
/* Send "* WORD DATA" to all of them. */
void dir_registry_push(const char *word, struct bytes data);

/* For daemons. */
void dir_registry_follow(struct dir_session *s, const struct mupdate_line *line);
void dir_registry_pull(struct dir_session *s, const struct mupdate_line *line);
void dir_registry_offer(struct dir_session *s, const struct mupdate_line *line);
void dir_registry_synced(struct dir_session *s, const struct mupdate_line *line);
/* For daemons and commands. */
void dir_registry_put(struct dir_session *s, const struct mupdate_line *line);
/* For commands. */
void dir_registry_open(struct dir_session *s, const struct mupdate_line *line);
void dir_registry_get(struct dir_session *s, const struct mupdate_line *line);
void dir_registry_since(struct dir_session *s, const struct mupdate_line *line);
void dir_registry_find(struct dir_session *s, const struct mupdate_line *line);
void dir_registry_select(struct dir_session *s, const struct mupdate_line *line);
void dir_registry_list(struct dir_session *s, const struct mupdate_line *line);

/* As registry_raise_horizon(). The daemons then receive the horizon. */
void dir_registry_raise_horizon(struct registry_horizon h);

#endif
