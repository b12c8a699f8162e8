/* repository_private.h - the files of a point, and the steps of a run. */
#ifndef ROOST_STORE_REPOSITORY_REPOSITORY_PRIVATE_H
#define ROOST_STORE_REPOSITORY_REPOSITORY_PRIVATE_H

#include "repository.h"

#define REPOSITORY_CHUNK (16u << 20)
#define POINT_SERIAL_DIGITS 10

/* Fields of a record, which may be NULL. A missing field is "" or 0. Numbers have 64 bits. */
const char *point_text(const json_t *record, const char *field);
uint64_t point_number(const json_t *record, const char *field);
void point_set_number(json_t *record, const char *field, uint64_t number);
/* Returns whether the result is OK. */
bool repository_send(struct object_store *s, struct object_request *request, struct fault *why);

/* repository_chunks.c. A file is an array of chunks. */

/* Store CONTENT, and append its chunks to CHUNKS. */
bool chunks_add(struct repository_run *run, json_t *chunks, struct bytes content, struct fault *why);
bool chunks_add_file(struct repository_run *run, json_t *chunks, const char *path, struct fault *why);
/* Whether all existed with their sizes when the run began. */
bool chunks_are_stored(const struct repository_run *run, const json_t *chunks);
/* Add their names to the set NAMES. */
void chunks_note(json_t *chunks, struct map *names);
bool chunks_read(struct repository *r, const json_t *chunks, struct buffer *to, struct fault *why);
bool chunks_read_file(struct repository *r, const json_t *chunks, const char *path, struct fault *why);

/* repository_archive.c */

/* Keep the archived mail that the server's POINTS and its next run need. */
bool repository_hold_archive(struct repository_run *run, const struct backup_points *points, struct fault *why);
bool repository_copy_archive(struct repository_run *run, const struct backup_cut *cut, struct fault *why);
/* Delete the copies that only the server's points with a serial below FIRST_KEPT need. */
bool repository_prune_archive(struct repository_run *run, uint64_t first_kept, struct fault *why);

/* False with WHY: the label has disappeared since R was opened, as it does when a disk is unmounted. */
bool repository_check_present(struct repository *r, struct fault *why);

#endif
