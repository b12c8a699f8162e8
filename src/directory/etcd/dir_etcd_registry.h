/* dir_etcd_registry.h - the registry's records in etcd, below "registry/". One thread writes them, and the watcher of
 * dir_etcd.h merges what other mupdate servers have written. */
#ifndef ROOST_DIRECTORY_DIR_ETCD_REGISTRY_H
#define ROOST_DIRECTORY_DIR_ETCD_REGISTRY_H

#include "config.h"
#include "fault.h"
#include "registry_batch.h"

#define DIR_ETCD_REGISTRY "registry/"

/* Append the value that etcd has for LINE. */
void dir_etcd_registry_encode(struct buffer *to, const struct registry_line *line);

bool dir_etcd_registry_start(const struct config *c, struct fault *why);
/* After the watcher has ended. Allowed if it was not started. */
void dir_etcd_registry_stop(void);

/* For struct registry_link. */
void dir_etcd_registry_commit(uint64_t id, struct bytes request);
void dir_etcd_registry_offer(struct bytes batch);
void dir_etcd_registry_forget(struct bytes batch);

/* For the watcher: etcd has this record. VALUE NULL: it has lost it, and gets it again unless it is forgotten. */
void dir_etcd_registry_note(struct bytes key, const struct bytes *value);
/* Wait until the copy has the records that were noted. False with WHY. */
bool dir_etcd_registry_flush(struct fault *why);
/* A list of all keys begins, or has ended and is flushed. Records that etcd lacks are then uploaded. */
void dir_etcd_registry_begin_list(void);
void dir_etcd_registry_end_list(void);
/* A digest of the copy; 0 while etcd may lack some of its records. */
uint64_t dir_etcd_registry_digest(void);

#endif
