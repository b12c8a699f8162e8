/* dir_etcd_survey.h - the state of each host in etcd_endpoints: its member of etcd, and the mupdate server beside it.
 * Clients keep working while one host is down, so nothing else would report that. Of an etcd that Roost does not run,
 * only the size, the quota and the alarms are surveyed. */
#ifndef ROOST_DIRECTORY_DIR_ETCD_SURVEY_H
#define ROOST_DIRECTORY_DIR_ETCD_SURVEY_H

#include "config.h"
#include "etcd.h"

enum surveyed_mupdate { MUPDATE_ABSENT, MUPDATE_AWAITS_CONVERSION, MUPDATE_RUNS };

struct surveyed_host {
	struct bytes url; /* lent by the configuration */
	bool is_up;       /* its etcd answers, and belongs to a majority */
	struct fault why; /* if not */
	struct etcd_status status;
	uint64_t quota;    /* 0: unknown */
	uint64_t quota_ms; /* when it was last requested; 0: it is due */
	enum surveyed_mupdate mupdate;
};

struct etcd_survey {
	struct surveyed_host hosts[ETCD_ENDPOINTS_MAX];
	size_t count;
};

/* Ask all endpoints once. Blocks. */
void dir_etcd_survey(const struct config *c, struct etcd_survey *survey_r);

/* A thread that repeats the survey. */
struct etcd_surveyor;

struct etcd_surveyor *dir_etcd_surveyor_start(const struct config *c, struct fault *why);
/* Sets *S to NULL; NULL is allowed. */
void dir_etcd_surveyor_stop(struct etcd_surveyor **s);
/* Append the last survey to a JSON object, as "etcd_members" or, without etcd_member, as "etcd_endpoints". Any thread.
 */
void dir_etcd_surveyor_json(struct etcd_surveyor *s, struct buffer *to);

#endif
