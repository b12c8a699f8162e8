/* kv_copy.h - a kv whose content is a copy of what another server has: kept from one start to the next where it can be
 * trusted, else rebuilt. */
#ifndef ROOST_KV_COPY_H
#define ROOST_KV_COPY_H

#include "kv.h"

/* Open the copy in DIR, as kv_open() without syncs. What is damaged, or was written in a life of the machine that has
 * ended without an orderly stop, is thrown away. *IS_WHOLE_R: it holds all that there was. NULL with WHY: no new one
 * can be made either. SUM is for kv_keep_sum(). STAMP_KEY, in the same table, is for kv_stamp_commits(). */
struct kv *kv_copy_open(const char *dir, size_t map_size, const char *const *tables, size_t table_count,
                        const struct kv_sum *sum, struct bytes stamp_key, bool *is_whole_r, struct fault *why);
/* It holds all; IS_CLEAN: and it is synced, and nothing will be written until it is opened again. */
bool kv_copy_mark(const char *dir, bool is_clean, struct fault *why);
/* Whether it is marked so, in this life of the machine or as clean. */
bool kv_copy_is_whole(const char *dir);

/* Where a process takes the place of another that still runs, each has a copy of its own:
 *
 * kv_copy_leave      another process is about to put its own in the place of COPY, which can still be used. The caller
 *                    marks it no more
 * kv_copy_duplicate  make in DIR a second one of the copy in FROM, which another process has open and goes on changing.
 *                    False with WHY: DIR has none then
 * kv_copy_move       COPY goes to the directory TO, whose own copy loses its name: who has that one open can go on with
 *                    it, and it is gone with that process. Once at most for each, on the thread that writes. False with
 *                    WHY: it is where it was, or half on its way, and the next process has to make a new one */
void kv_copy_leave(struct kv *copy);
bool kv_copy_duplicate(const char *from, const char *dir, size_t map_size, const char *const *tables,
                       size_t table_count, struct fault *why);
bool kv_copy_move(struct kv *copy, const char *to, struct fault *why);
/* Remove the directory DIR with what was left there by a process that ended too early. */
void kv_copy_discard(const char *dir);

/* Like kv_open_temporary(), but never on a disk. */
struct kv *kv_open_in_memory(const char *purpose, size_t map_size, const char *const *tables, size_t table_count,
                             struct fault *why);

#endif
