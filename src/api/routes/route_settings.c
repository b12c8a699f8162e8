/* route_settings.c - the route that shows the site's settings. Only root can read or change the plan, so setup leaves a
 * copy without secrets beside the frontend's file. */
#include <errno.h>
#include <libgen.h>
#include <stdlib.h>

#include "api.h"
#include "file.h"
#include "installed.h"

#define MAX_SETTINGS_VIEW (4u << 20)

static json_t *list_settings(struct api_call *call)
{
	char *config = bytes_to_str(bytes_of(config_path(call->config)));
	struct buffer path = { 0 }, text = { 0 };
	json_t *items = NULL;
	int error = 0;

	buffer_addf(&path, "%s/" INSTALLED_SETTINGS_VIEW "%c", dirname(config), '\0');
	if (file_read_all((const char *)path.p, MAX_SETTINGS_VIEW, &text, &error, NULL))
		items = json_loadb((const char *)text.p, text.n, 0, NULL);
	free(config);
	buffer_fini(&path);
	buffer_fini(&text);
	if (error == ENOENT)
		return json_pack("{s:b, s:[]}", "managed", false, "items");
	if (json_is_array(items))
		return json_pack("{s:b, s:o}", "managed", true, "items", items);
	json_decref(items);
	return api_fail(call, 503, "this host's copy of the settings cannot be read; run `roost setup` there");
}

/* clang-format off */
const struct api_route settings_routes[] = {
	{ "GET", "/settings", "listSettings", "List the site's settings, and the edits in single hosts' files",
	  .description = "These are the rows of `roost config show`. `origin` is the scope of a setting, or `edit` with the "
	                 "host and the file in `place`. `managed` is false if setup has not installed this host.",
	  .scope = "cluster",
	  .result = "{managed:boolean items:[{key:string value:string secret:boolean origin:string place:string|null}]}",
	  .command = "config show", .handle = list_settings },
	{ 0 },
};
/* clang-format on */
