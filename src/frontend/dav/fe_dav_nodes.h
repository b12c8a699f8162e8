/* fe_dav_nodes.h - the resources that the frontend serves itself: principals, and the directories above them and above
 * the homes. All functions run within fe_dav_compute(), and their results are in the request's arena or transaction. */
#ifndef ROOST_FRONTEND_DAV_FE_DAV_NODES_H
#define ROOST_FRONTEND_DAV_FE_DAV_NODES_H

#include "account_address.h"
#include "fe_dav_request.h"
#include "principal_list.h"

#define MAILTO "mailto:"
#define DAV_MAX_PRINCIPALS 1000 /* in one response, or in one property */

enum dav_node_kind {
	DAV_NODE_DIRECTORY,
	DAV_NODE_PRINCIPAL,
	DAV_NODE_READ_PROXIES, /* Apple's groups of delegates, which are always empty */
	DAV_NODE_WRITE_PROXIES,
};

struct dav_node {
	struct fe_dav_request *request;
	enum dav_node_kind kind;
	struct bytes href;
	struct principal principal; /* unless it is a directory */
};

/* ---- fe_dav_nodes.c. They find only what the user may see ---- */

bool fe_dav_is_self(const struct fe_dav_request *r, const struct principal *p);
/* By an identifier as in an ACL. */
bool fe_dav_principal_named(struct fe_dav_request *r, struct bytes identifier, struct principal *p_r);
/* By a calendar user address: the URL of a principal, or a mailto: that reaches only this user. */
bool fe_dav_principal_at(struct fe_dav_request *r, struct bytes address, struct principal *p_r);
/* The main address of the user P. */
struct bytes fe_dav_address_of(struct fe_dav_request *r, const struct principal *p);
/* The path of the home of TYPE of the user P. */
struct bytes fe_dav_home_of(struct fe_dav_request *r, const struct principal *p, enum mailbox_type type);
/* Call FN for the groups of `roost group` in which the request's user is. */
void fe_dav_each_own_group(struct fe_dav_request *r, principal_fn *fn, void *arg);
/* account_addresses() for that user. */
size_t fe_dav_own_addresses(struct fe_dav_request *r, struct bytes **list_r);

struct dav_node fe_dav_node_of(struct fe_dav_request *r, const struct principal *p);
bool fe_dav_find_node(struct fe_dav_request *r, struct bytes path, struct dav_node *node_r);

/* Writes the responses of a multistatus to the request. */
struct dav_listing {
	struct fe_dav_request *request;
	struct dav_writer *writer;
	size_t count, max; /* COUNT includes those that were omitted */
};
/* Read which properties the children of PARENT and the request's fields select. NULL: the request has failed. */
const struct dav_selection *fe_dav_read_selection(struct fe_dav_request *r, const struct xml_node *parent);
/* The properties are those that PARENT selects. False: the request has failed. */
bool fe_dav_begin_listing(struct fe_dav_request *r, const struct xml_node *parent, struct dav_listing *l_r);
void fe_dav_list_node(struct dav_listing *l, struct dav_node *node);
/* LISTING is a struct dav_listing. */
void fe_dav_list_principal(void *listing, const struct principal *p);
void fe_dav_list_members(struct dav_listing *l, const struct dav_node *node);
/* An omission is reported as 507 for HREF. */
void fe_dav_end_listing(struct dav_listing *l, struct bytes href);

/* ---- fe_dav_properties.c ---- */

/* Their subject is a struct dav_node. */
extern const struct dav_property fe_dav_node_properties[];
/* The CUTYPE of P. */
const char *fe_dav_user_type(const struct principal *p);

/* ---- fe_dav_search.c: reports about NODE with the body ROOT. They set the response ---- */

void fe_dav_search_by_properties(const struct dav_node *node, const struct xml_node *root);
void fe_dav_search_by_tokens(const struct dav_node *node, const struct xml_node *root);
void fe_dav_list_searchable(const struct dav_node *node, const struct xml_node *root);

#endif
