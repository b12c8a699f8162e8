/* route_devices.c - the routes for devices, such as scanners.
 *
 * Only the cluster's administrators add networks. Nobody can prove that an address is theirs, and one of the site's own
 * proxies or NAT gateways would let everybody behind it relay. */
#include "address.h"
#include "api_names.h"
#include "device.h"
#include "route_values.h"
#include "user_checks.h"

/* A device with a user's address can send as that user. */
static bool check_user_at_device_address(struct api_call *call, const char *address)
{
	struct account user;

	if (!address_account(call->registry, call->config, bytes_of(address), &user))
		return true;
	return user_check_data_change(call, user.name);
}

static const char *any_device(struct api_call *call, const char *text)
{
	const char *address;
	struct buffer spelled = { 0 };
	struct fault why;

	if (!device_spell_address(bytes_of(text), &spelled, &why))
		return route_refuse(call, 422, &why);
	address = registry_adopt(call->registry, &spelled);
	if (!route_check_domain(call, address) || !check_user_at_device_address(call, address))
		return NULL;
	return address;
}

static bool device_exists(struct api_call *call, const char *address)
{
	struct device d;

	return device_find(call->registry, bytes_of(address), &d);
}

static const char *existing_device(struct api_call *call, const char *text)
{
	const char *address = any_device(call, text);

	if (address != NULL && !device_exists(call, address))
		return api_fail(call, 404, "there is no device %s", address);
	return address;
}

static json_t *get_devices(struct api_call *call)
{
	json_t *result = api_run(call, "rule device-list", route_listed_domain(call), NULL);
	json_t *devices = json_incref(json_object_get(result, "devices"));

	json_decref(result);
	return devices;
}

static void add_network_options(struct api_call *call, json_t *options, const char *input, const char *option)
{
	const json_t *network;
	size_t i;

	json_array_foreach (json_object_get(call->input, input), i, network)
		route_add_option(options, option, json_string_value(network));
}

/* OPTIONS is given. With HAS_LOGIN, the device gets the input `password`, or else a generated one. */
static json_t *run_device_command(struct api_call *call, const char *address, json_t *options, bool has_login)
{
	const char *password = api_text(call, "password");

	if (has_login)
		(void)json_array_append_new(options, json_string(password != NULL ? "--password-stdin" : "--login"));
	return api_run_with(call, "rule device", options, json_pack("[s]", address), password);
}

static json_t *post_device(struct api_call *call)
{
	const char *address = api_text(call, "address");
	const bool has_login = route_is_true(call, "login") || route_has(call, "password");
	json_t *options;

	if (device_exists(call, address) && !call->is_retry)
		return api_fail(call, 409, "the device %s exists already", address);
	if (!has_login && json_array_size(json_object_get(call->input, "networks")) == 0)
		return api_fail(call, 422, "a device needs a network or a login");
	options = json_array();
	add_network_options(call, options, "networks", "--network");
	return run_device_command(call, address, options, has_login);
}

/* *TEXT_R is the value of --limit, or NULL. */
static bool read_device_limit(struct api_call *call, const char **text_r)
{
	const json_t *limit = json_object_get(call->input, "limit");
	const json_int_t number = json_integer_value(limit);

	*text_r = NULL;
	if (limit == NULL)
		return true;
	if (number < 0 || number > UINT32_MAX)
		return api_fail(call, 422, "limit must be from 0 to %u, or null", UINT32_MAX);
	if (number > 0)
		*text_r = route_format(call, "%lld", (long long)number);
	else
		*text_r = json_is_null(limit) ? "default" : "none";
	return route_check_scopes(call, "quotas", "a limit on sending");
}

static json_t *patch_device(struct api_call *call)
{
	const char *limit;
	json_t *options;

	if (!read_device_limit(call, &limit))
		return NULL;
	options = json_array();
	add_network_options(call, options, "add_networks", "--network");
	add_network_options(call, options, "remove_networks", "--remove-network");
	route_add_option(options, "--limit", limit);
	if (route_is_true(call, "confirm"))
		(void)json_array_append_new(options, json_string("--confirm"));
	return run_device_command(call, api_text(call, "device"), options, false);
}

static json_t *post_device_password(struct api_call *call)
{
	return run_device_command(call, api_text(call, "device"), json_array(), true);
}

/* clang-format off */
#define DEVICE_MEMBERS \
	"address:string networks:[string] login:boolean limit:integer|null sent:integer receives_mail:boolean " \
	"suspended:boolean held:boolean"
#define DEVICE_DETAIL \
	"{" DEVICE_MEMBERS " password?:string " \
	"settings:[{host:string|null port:integer security:'tls'|'starttls'|'none' user:string|null}]}"
#define DEVICE_PASSWORD_TEXT "A generated password is returned only here."
#define INPUT_DEVICE(input_flags) \
	{ "device", .help = "The device's address.", .flags = (input_flags), .resolve = existing_device, .as = API_OPERAND }
#define INPUT_DEVICE_NETWORKS(name) \
	{ name, "[string]", .flags = API_CLUSTER_ONLY | API_CONFIRMED, \
	  .help = "IP addresses, or networks of at most /24 or /56, from which it may send without a login." }
#define INPUT_DEVICE_PASSWORD \
	{ "password", .help = "The password, instead of a generated one.", .flags = API_SECRET | API_CONFIRMED }

const struct api_route devices_routes[] = {
	{ "GET", "/devices", "listDevices", "List the devices",
	  .description = "`sent` counts the recipients of the last hour. `limit` is 0 for no limit, and null for the site's "
	                 "default. Without `receives_mail`, no user or alias gets the device's bounces.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DOMAIN_FILTER),
	  .result = "{" DEVICE_MEMBERS "}", .page_key = "address",
	  .command = "rule device-list", .handle = get_devices },
	{ "POST", "/devices", "createDevice", "Let a scanner or an application send mail",
	  .description = "It needs a network or a login. " DEVICE_PASSWORD_TEXT,
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS({ "address", .help = "The only sender that it may use.", .flags = API_REQUIRED, .resolve = any_device },
		INPUT_DEVICE_NETWORKS("networks"),
		{ "login", "boolean", .help = "Generate a password for SMTP.", .flags = API_CONFIRMED },
		INPUT_DEVICE_PASSWORD),
	  .result = DEVICE_DETAIL, .status = 201, .has_secret_result = true,
	  .command = "rule device", .handle = post_device },
	{ "GET", "/devices/{device}", "getDevice", "Show a device, and the settings to enter in it",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DEVICE(0)),
	  .result = DEVICE_DETAIL,
	  .command = "rule device" },
	{ "PATCH", "/devices/{device}", "updateDevice", "Change a device's networks or its hourly limit",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DEVICE(0), INPUT_DEVICE_NETWORKS("add_networks"),
		{ "remove_networks", "[string]", .help = "Networks that the device has." },
		{ "limit", "integer|null", .help = "Recipients in an hour. 0 is no limit, and null the site's default." },
		{ "confirm", "boolean", .help = "Accept a device that is `held` because it was restored from a backup.",
		  .flags = API_CLUSTER_ONLY | API_CONFIRMED }),
	  .result = DEVICE_DETAIL,
	  .command = "rule device", .handle = patch_device },
	{ "DELETE", "/devices/{device}", "deleteDevice", "Remove a device",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DEVICE(0)),
	  .command = "rule device-remove" },
	{ "POST", "/devices/{device}/password", "setDevicePassword", "Give a device a new password",
	  .description = "This ends its open sessions. " DEVICE_PASSWORD_TEXT,
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DEVICE(API_CONFIRMED), INPUT_DEVICE_PASSWORD),
	  .result = DEVICE_DETAIL, .has_secret_result = true,
	  .command = "rule device", .handle = post_device_password },
	{ "DELETE", "/devices/{device}/password", "deleteDevicePassword", "Remove the login of a device that has a network",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DEVICE(0)),
	  .command = "rule device --no-login" },
	{ 0 },
};
/* clang-format on */
