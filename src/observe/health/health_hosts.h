/* health_hosts.h - the hosts of a site's plan, for all displays and for the alerts. Results live as long as H. Pure. */
#ifndef ROOST_HEALTH_HEALTH_HOSTS_H
#define ROOST_HEALTH_HEALTH_HOSTS_H

#include "health.h"

#define HEALTH_MAX_HOSTS 256
#define HEALTH_MAX_HOST_ITEMS 16 /* members of one host, and its addresses */
#define HEALTH_MAX_REBOOT_S 600  /* after which a host that has shut down counts as lost */

/* "up", "down", "maintenance", "invited", "behind" or "unknown". */
const char *health_host_state_name(const struct health_host *host);
/* The same for people, such as "in maintenance". */
const char *health_host_state_text(const struct health_host *host);
/* "backenda2, front2, mupdate, backups". */
const char *health_host_roles(struct health *h, const struct health_host *host);
/* NULL if the plan has no such host. */
const struct health_host *health_host_with_id(const struct health *h, int64_t id);
/* An array, which the caller owns (docs/reference/status.md, "Hosts"). */
json_t *health_hosts_json(const struct health *h);

/* An outage of a host begins when it is lost or awaited, and ends when it has all that it should have, or has run
 * for an hour. */

/* The id of the host whose outage P reports; 0 if P is another problem. */
int64_t health_outage_begun_by(struct health *h, const struct health_problem *p);
/* Whether P is to be expected during an outage of the host ID, or while that host recovers. */
bool health_outage_includes(struct health *h, int64_t id, const struct health_problem *p);
/* Whether H cannot show that an outage of the host ID has ended. */
bool health_outage_is_unchecked(const struct health *h, int64_t id);

#endif
