#include "supervisor/monitor/requests.h"

bool cairn_requests_send(cairn_requests *requests, cairn_request_kind kind)
{
    cairn_run_request *const sent = &requests->sent;
    cairn_error error;

    sent->snapshots += kind == CAIRN_REQUEST_SNAPSHOT;
    sent->stop = sent->stop || kind == CAIRN_REQUEST_STOP;
    sent->states = sent->states || kind == CAIRN_REQUEST_STATES;
    if (cairn_run_request_write(requests->dir, sent, &error) != CAIRN_OK) {
        cairn_console_print(requests->console, "cannot send requests to the ranks: %s", error.text);
        return false;
    }
    return true;
}
