/* repository_private.h - the files of a point, and the steps of a run. */
#ifndef ROOST_STORE_REPOSITORY_REPOSITORY_PRIVATE_H
#define ROOST_STORE_REPOSITORY_REPOSITORY_PRIVATE_H

#include "json_get.h"
#include "repository.h"

#define REPOSITORY_LABEL "repository"
#define POINTS_FOLDER "points/"
#define REPOSITORY_CHUNK (16u << 20)
#define REPOSITORY_CHUNKS "data/"
#define REPOSITORY_ZSTD_LEVEL 3
#define POINT_SERIAL_DIGITS 10

/* Unlike json_get_number(), these keep all 64 bits, because some numbers are hashes. */
uint64_t point_number(const json_t *record, const char *field);
void point_set_number(json_t *record, const char *field, uint64_t number);
/* Returns whether the result is OK. */
bool repository_send(struct object_store *s, struct object_request *request, struct fault *why);

/* As repository_write(), but on any thread. The caller adds *SIZE_R to the uploaded bytes. */
bool repository_put(struct repository *r, const char *name, struct bytes content, uint64_t *size_r, struct fault *why);

/* repository_chunks.c. A file is an array of chunks. All but the last have REPOSITORY_CHUNK bytes of it. */

/* Start to store CONTENT, and append its chunks to CHUNKS. They get their sizes later, and a later call may report that
 * they have failed. */
bool chunks_add(struct repository_run *run, json_t *chunks, struct bytes content, struct fault *why);
bool chunks_add_file(struct repository_run *run, json_t *chunks, const char *path, struct fault *why);
/* Wait for all of the run's chunks. WHY may be NULL. */
bool chunks_flush(struct repository_run *run, struct fault *why);
/* Whether NAME was made from CONTENT with the key that has the id KEY. Any thread. */
bool chunk_has_name(struct repository *r, uint64_t key, struct bytes content, const char *name);
/* Whether all existed with their sizes when the run began, and could be read. */
bool chunks_are_stored(const struct repository_run *run, const json_t *chunks);
/* Add them to NAMES, by their names. */
void chunks_note(json_t *chunks, struct map *names);
bool chunks_read(struct repository *r, const json_t *chunks, struct buffer *to, struct fault *why);

/* repository_blocks.c. Any thread. */

/* Append the CONTENT of the chunk NAME as zstd frames. */
bool blocks_compress(struct repository *r, const char *name, struct bytes content, struct buffer *to,
                     struct fault *why);
/* Read what is intact of a damaged or missing chunk with LENGTH bytes, at most REPOSITORY_CHUNK. The other *LOST_R
 * bytes become zeros. False with WHY: the repository is unavailable. */
bool blocks_recover(struct repository *r, const char *name, size_t length, struct buffer *content_r, size_t *lost_r,
                    struct fault *why);

/* repository_download.c */

/* Make DIR a backup for backup_set.h. It may contain an earlier download. Chunks whose content is in place are not
 * fetched again, unless their serial is above LAST_REUSED. */
bool repository_download_point(struct repository *r, const struct backup_point *p, enum repository_download what,
                               uint64_t last_reused, const char *dir, struct fault *why);
/* The same for P's partition with that NUMBER. */
bool repository_download_partition(struct repository *r, const struct backup_point *p, size_t number,
                                   enum repository_download what, uint64_t last_reused, const char *dir,
                                   struct fault *why);
/* Print that the download in DIR stays for the next attempt (repository_scratch.c). */
void repository_note_kept(const char *dir, FILE *out);

/* repository_points.c */

/* Record that the server's points with the serials FIRST to LAST need the damaged OBJECT. Returns the name of the mark,
 * which ends with the suffix for OBJECT. NULL: the repository is another cluster's, or the write has failed with WHY.
 */
const char *repository_mark_damage(struct repository_run *run, const char *object, uint64_t first, uint64_t last,
                                   struct fault *why);
const char *damage_mark_suffix(struct repository *r, const char *object);

/* repository_prune.c */

/* Add the chunks of a point's RECORD, which may be NULL, to NAMES. */
void point_note_chunks(const json_t *record, struct map *names);
/* The serial of the run that has stored it. 0: NAME is not a chunk's. */
uint64_t chunk_serial(const char *name);

/* repository_verify.c */

/* Read some objects of the server's POINTS back, and remove the damaged ones from the run's listing. There is at least
 * one point. */
void repository_verify(struct repository_run *run, const struct backup_points *points);

/* repository_needs.c, for points without a copy of the archive */

bool repository_list_needs(struct repository_run *run, const struct backup_cut *cut, struct fault *why);
enum point_needs { NEEDS_PRESENT, NEEDS_MISSING, NEEDS_UNKNOWN };
/* Look for some of the objects that P lists. WHY names a missing one. *READ_R is the size of the list. */
enum point_needs repository_check_needs(struct repository_run *run, const struct backup_point *p, const json_t *record,
                                        uint64_t *read_r, struct fault *why);

/* repository_archive.c */

/* Keep the archived mail that the server's POINTS and its next run need. */
bool repository_hold_archive(struct repository_run *run, const struct backup_points *points, struct fault *why);
bool repository_copy_archive(struct repository_run *run, const struct backup_cut *cut, struct fault *why);
/* Delete the copies that only the server's points with a serial below FIRST_KEPT need. */
bool repository_prune_archive(struct repository_run *run, uint64_t first_kept, struct fault *why);

/* False with WHY: the label has disappeared since R was opened, as it does when a disk is unmounted. */
bool repository_check_present(struct repository *r, struct fault *why);

#endif
