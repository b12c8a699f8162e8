/* frontend_site.c - reads "public" from the status of the first frontend that answers. */
#include "frontend_site.h"

#include "cluster.h"
#include "http_get.h"
#include "library.h"
#include "local_account.h"

#define FRONTEND_TIMEOUT_MS 3000

static struct bytes copy_member(struct arena *arena, const json_t *object, const char *key)
{
	return arena_copy(arena, bytes_of(json_string_value(json_object_get(object, key))));
}

/* False: the frontend does not answer, or is of an earlier release. */
static bool ask_frontend(struct arena *arena, struct public_site *site_r, const struct cluster_node *front)
{
	json_t *page = front->is_up ? http_get_status_page(front->at.at[SERVICE_ADMIN], FRONTEND_TIMEOUT_MS) : NULL;
	const json_t *public = json_object_get(page, "public");

	site_r->name = copy_member(arena, public, "name");
	site_r->submission_server = copy_member(arena, public, "submission_server");
	site_r->mx_hosts = copy_member(arena, public, "mx_hosts");
	site_r->former_mx_hosts = copy_member(arena, public, "former_mx_hosts");
	site_r->service_address = copy_member(arena, public, "service_address");
	site_r->spf_includes = copy_member(arena, public, "spf_include");
	site_r->mta_sts = copy_member(arena, public, "mta_sts");
	site_r->has_signer = json_is_true(json_object_get(public, "signer"));
	site_r->has_caldav = json_is_true(json_object_get(public, "caldav"));
	site_r->has_carddav = json_is_true(json_object_get(public, "carddav"));
	for (enum public_service s = 0; s < PUBLIC_SERVICE_COUNT; s++)
		site_r->ports[s] = (unsigned)json_integer_value(json_object_get(public, public_service_name(s)));
	json_decref(page);
	return public != NULL;
}

bool frontend_site_find(const struct config *config, struct arena *arena, struct public_site *site_r, struct fault *why)
{
	struct cluster cluster;
	bool found = false;

	*site_r = (struct public_site){ 0 };
	/* Only a frontend's configuration has the public ports. A backend may have the proxy's account, too. */
	if (config_is_set(config, "proxy_authname") && !config_is_set(config, "servername")) {
		*site_r = public_site_of(config);
		site_r->has_caldav = site_r->has_caldav && ical_is_built();
		site_r->has_signer = local_account_exists(config_string(config, "dkim_signer"));
		return public_site_check_config(config, why);
	}
	if (!cluster_read(config, &cluster, why))
		return false;
	for (size_t i = 0; !found && i < cluster.front_count; i++)
		found = ask_frontend(arena, site_r, &cluster.fronts[i]);
	cluster_fini(&cluster);
	return found || fault_set(why, FAULT_TRANSIENT,
	                          "no frontend has reported its public name and ports; start or upgrade one, or name "
	                          "its configuration with -C");
}
