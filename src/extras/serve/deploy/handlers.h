/* The resources of services and their deployments. */
#ifndef CAIRN_SERVE_DEPLOY_HANDLERS_H
#define CAIRN_SERVE_DEPLOY_HANDLERS_H

#include "extras/serve/http/request.h"

/* services.c */
serve_handler serve_services_get, serve_services_post, serve_service_get, serve_service_post, serve_service_delete;
/* deployments.c. A deployment is addressed by the path's {slot}, or else by its {name}. */
serve_handler serve_deployment_get, serve_deployment_post, serve_deployment_delete;

#endif
