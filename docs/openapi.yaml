openapi: 3.1.0
info:
  title: Tessera cluster API
  version: '1'
  description: |
    Every host serves these calls, beside OpenStack's Image API (`/v2`) and Identity API (`/identity/v3`).
    `x-access` says who may call an operation:

    | value | callers |
    | --- | --- |
    | `user` | Everybody with a valid token, within the rights that the operation names. |
    | `admin` | Administrators. A request without a token on the local socket counts as one. |
    | `local` | Users of the local socket. Over the network, the reply is 404. |
    | `open` | No token is needed. The host checks what the path or the body contains. |

    Later versions may add fields to replies, so ignore those that you do not know.
    Pass a page's `next` as `marker`, unless it is a path. A page can be empty without being the last one.
    A host without a quorum marks old data with `X-Tessera-Stale`, its age in seconds.
    A reply that has bytes of an image names it in `X-Tessera-Image`, so that a proxy can log it.
    A change that goes through the cluster's log is applied once if you repeat it with the same `Idempotency-Key` header.
    A change of an image gets 412 if the image is not as the header `X-Tessera-Expect` says (reference/api.md).
servers:
- {url: 'https://{host}:9292', variables: {host: {default: localhost}}}
security:
- {token: []}

paths:
  /v1/status:
    get:
      operationId: getStatus
      tags: [Cluster]
      summary: Show the cluster's health
      description: It works without a quorum.
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Status'}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/backlog:
    get:
      operationId: getBacklog
      tags: [Cluster]
      summary: Ask all hosts whether they are at rest
      description: >-
        `tessera status --wait` repeats this call until `at_rest` is true. Every host has then applied the same index, has reported since,
        and has no repair, drop or collection pending. A host that does not answer is not at rest. The call takes up to seven seconds.
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Backlog'}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/policy:
    get:
      operationId: getPolicy
      tags: [Cluster]
      summary: Name the rules of this host's policy file that reach other projects' images
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [reach]
                properties:
                  reach: {type: array, items: {type: string}, description: A sentence for each such rule.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/space:
    get:
      operationId: getSpace
      tags: [Cluster]
      summary: Show the disk space that images take, with each chunk counted once
      description: Deleted images count until they are purged. In a large library the figures come from samples, and may lag by minutes.
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [current, taken_by_project, taken_by_host]
                properties:
                  current: {type: boolean, description: Nothing has changed since the count.}
                  taken_bytes: {type: integer, description: For one replica of all images. It is absent while it is unknown.}
                  taken_by_project:
                    type: object
                    description: The same by the owner's ID, or null if it is unknown. A chunk that several projects use counts for each.
                    additionalProperties: {type: [integer, 'null']}
                  taken_by_host:
                    type: object
                    description: What the replicas on each host take, by its name, or null if that is unknown.
                    additionalProperties: {type: [integer, 'null']}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/space/preview:
    post:
      operationId: previewSpace
      tags: [Cluster]
      summary: Count the disk space that only these images use
      description: It changes nothing. Deleted images that are still kept can be named, and unknown IDs count for nothing.
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [images]
              properties:
                images: {type: array, items: {type: string}}
              additionalProperties: false
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [freed_bytes]
                properties:
                  freed_bytes: {type: [integer, 'null'], description: For one replica. It is null if the host cannot tell within five seconds.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/history:
    get:
      operationId: getHistory
      tags: [Cluster]
      summary: Show traffic and space over the last day
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [step_seconds, samples]
                properties:
                  step_seconds: {type: integer}
                  samples:
                    type: array
                    items:
                      type: object
                      required: [at, seconds, bytes_in, bytes_out, used_bytes, total_bytes]
                      properties:
                        at: {type: string, format: date-time}
                        seconds: {type: integer}
                        bytes_in: {type: integer}
                        bytes_out: {type: integer}
                        used_bytes: {type: integer}
                        total_bytes: {type: integer}
                        capacity: {$ref: '#/components/schemas/Capacity'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/endpoints:
    get:
      operationId: listEndpoints
      tags: [Cluster]
      summary: List the cluster's URLs
      x-access: user
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [endpoints]
                properties:
                  endpoints:
                    type: array
                    items:
                      type: object
                      required: [url, state]
                      properties: {url: {type: string}, state: {type: string}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/admin-endpoint:
    get:
      operationId: getAdminEndpoint
      tags: [Cluster]
      summary: Show the admin endpoint
      x-access: user
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/AdminEndpoint'}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}
    post:
      operationId: moveAdminEndpoint
      tags: [Cluster]
      summary: Move the admin endpoint
      description: >-
        Without a host, the cluster chooses one. With `wait`, it moves only when no transfer runs at the virtual IP, or after the holder's
        `drain_timeout_ms`. Until then the reply has `transfers`, and the caller repeats the request at once.
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              properties: {host: {type: [string, 'null']}, wait: {type: boolean}}
              additionalProperties: false
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                properties: {transfers: {type: integer, description: It has not moved because so many transfers are running.}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/leader/transfer:
    post:
      operationId: transferLeadership
      tags: [Cluster]
      summary: Make another host the leader
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              properties: {host: {type: [string, 'null']}}
              additionalProperties: false
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/settings:
    get:
      operationId: listSettings
      tags: [Cluster]
      summary: List the cluster-wide settings, without their secrets
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [settings]
                properties:
                  settings:
                    type: array
                    items:
                      type: object
                      required: [name, value, file_value, set]
                      properties:
                        name: {type: string}
                        value: {type: [integer, string], description: 'survivor_serves is the text yes or no.'}
                        file_value: {type: [integer, string]}
                        set: {type: boolean}
                        default: {type: [integer, string]}
                        source: {type: string, enum: [cluster, file, default]}
                        help: {type: string}
                        type: {type: string, enum: [bool, int, size, duration, string, choice, list]}
                        choices: {type: array, items: {type: string}}
                        live: {type: boolean, description: A change needs no restart.}
                        where: {type: string, enum: [api, socket, file], description: Where it can be changed.}
                        settable: {type: boolean, description: This caller can change it.}
                        limit: {type: integer, description: 'Only image_size_cap has it: the bytes that no image in this cluster can exceed, whatever the value is.'}
                        held: {type: string, description: The value that a restore holds back.}
                        lost: {type: string, description: The value whose secret the restored backup lacked.}
                        restart: {type: array, items: {type: string}, description: The hosts that need a restart.}
                        differing:
                          type: array
                          items:
                            type: object
                            properties: {host: {type: string}, value: {type: string}, reason: {type: string}}
                  unanswered: {type: array, items: {type: string}, description: The hosts whose settings are unknown.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/settings/adopt:
    post:
      operationId: adoptSettings
      tags: [Cluster]
      summary: Store the settings on which all hosts' files agree
      x-access: local
      security: []
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [stored]
                properties:
                  stored: {type: array, items: {type: string}}
                  differing: {type: array, items: {type: string}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/settings/confirm:
    post:
      operationId: confirmSettings
      tags: [Cluster]
      summary: Use the settings that a restore held back
      x-access: local
      security: []
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [stored]
                properties:
                  stored: {type: array, items: {type: string}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/settings/{setting}:
    parameters:
    - {name: setting, in: path, required: true, schema: {type: string}}
    put:
      operationId: setSetting
      tags: [Cluster]
      summary: Change a setting for the whole cluster
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [value]
              properties: {value: {type: [integer, string, boolean, 'null'], description: 'A text as in the settings file. With null, the settings files apply again. A time or size without a unit must be 0, or have four digits (three if the name ends in _ms). delete_delay then counts seconds.'}}
              additionalProperties: false
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/takeover:
    post:
      operationId: takeOver
      tags: [Cluster]
      summary: Continue without the other of two hosts
      description: Read two-hosts.md first.
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                check: {type: boolean, description: Only report what would happen.}
                accept_loss: {type: boolean}
              additionalProperties: false
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [host, generation, in_step, begun, images_lacking, lacking_images, last_contact]
                properties:
                  host: {type: string}
                  generation: {type: string}
                  in_step: {type: boolean}
                  begun: {type: boolean}
                  superseded: {type: boolean, description: 'Only present if the other host has taken over from this one, and will not rejoin it.'}
                  images_lacking: {type: integer}
                  images_unchecked: {type: integer}
                  lacking_images: {type: array, items: {type: string}}
                  last_contact: {type: [string, 'null'], format: date-time}
                  survivor:
                    type: object
                    description: When this host served as the survivor, if it has not answered the other host since.
                    required: [since, until]
                    properties:
                      since: {type: string, format: date-time}
                      until: {type: string, format: date-time}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/fence/status:
    post:
      operationId: checkFence
      tags: [Cluster]
      summary: Ask the fence device about the other of two hosts
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                properties:
                  host: {type: string}
                  power: {type: string, enum: ['on', 'off', unknown]}
                  host_answers: {type: boolean}
                  first: {type: boolean}
                  options_exposed: {type: boolean}
                  warning: {type: string, description: Why fence_timeout_ms is too short for the agent.}
                  error: {type: string}
                description: It is empty without a fence_hook or a second voter.
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/certs:
    get:
      operationId: listCertificates
      tags: [Cluster]
      summary: List certificates and authorities
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Certificates'}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/certs/renew:
    post:
      operationId: renewCertificate
      tags: [Cluster]
      summary: Renew a host's certificate
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [host]
              properties: {host: {type: string}}
              additionalProperties: false
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/certs/installed:
    put:
      operationId: installCertificate
      tags: [Cluster]
      summary: Install or renew the certificate for clients
      description: Hosts present it for its DNS names. The list of certificates says which hosts have not followed yet.
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [certificate, private_key]
              properties:
                certificate: {type: string, description: 'PEM, followed by the certificates of its issuers.'}
                private_key: {type: string, description: PEM without a passphrase.}
                dry_run: {type: boolean}
              additionalProperties: false
      responses:
        '200':
          description: The result of a dry run
          content:
            application/json:
              schema:
                type: object
                required: [certificate, names_taken_over, names_dropped]
                properties:
                  certificate: {$ref: '#/components/schemas/InstalledCertificate'}
                  names_taken_over: {type: array, items: {type: string}, description: The cluster's authority serves these today.}
                  names_dropped: {type: array, items: {type: string}, description: Only the certificate that it replaces has these.}
                  authority: {type: string, description: 'The CA that clients must trust, if the renewal has another issuer or CA.'}
                  old_authority: {type: string, description: 'The CA that they had to trust until now, if that is another one.'}
                  left_out: {type: string, description: 'A block that cannot be read, and that this renewal does not need.'}
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: removeCertificate
      tags: [Cluster]
      summary: Remove the installed certificate
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/certs/authority:
    post:
      operationId: rotateAuthority
      tags: [Cluster]
      summary: Replace the certificate authority, step by step
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [step]
              properties: {step: {type: string, enum: [begin, finish, cancel]}}
              additionalProperties: false
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/keystone/register:
    post:
      operationId: registerInKeystone
      tags: [Cluster]
      summary: Enter the cluster in Keystone's catalog
      description: It acts as the caller, or on the local socket as the service user.
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: '#/components/schemas/CatalogRequest'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/CatalogChange'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/keystone/registrations:
    get:
      operationId: listRegistrations
      tags: [Cluster]
      summary: Show what was last registered in Keystone, for each region
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [registered_at, registrations]
                properties:
                  registered_at: {type: [string, 'null'], description: The newest time of all regions}
                  registrations:
                    type: array
                    items:
                      type: object
                      required: [region, registered_at, urls]
                      properties:
                        region: {type: string}
                        registered_at: {type: string, format: date-time}
                        urls: {type: object, additionalProperties: {type: string}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/keystone/unregister:
    post:
      operationId: unregisterFromKeystone
      tags: [Cluster]
      summary: Undo the registration in Keystone
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: false
        content: {application/json: {schema: {$ref: '#/components/schemas/CatalogRequest'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/CatalogChange'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/hosts:
    get:
      operationId: listHosts
      tags: [Hosts]
      summary: List the hosts
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [hosts]
                properties: {hosts: {type: array, items: {$ref: '#/components/schemas/Host'}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/hosts/{host}:
    parameters:
    - name: host
      in: path
      required: true
      schema: {type: string}
      description: The host's name.
    patch:
      operationId: updateHost
      tags: [Hosts]
      summary: Change a host
      description: The body has exactly one field.
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                role: {type: string, enum: [image, witness]}
                name: {type: string}
                drain: {type: boolean}
                maintenance: {type: boolean}
              additionalProperties: false
              minProperties: 1
              maxProperties: 1
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: removeHost
      tags: [Hosts]
      summary: Remove a host
      description: hosts.md explains when that is refused.
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - {name: force, in: query, schema: {type: boolean}}
      - name: lose_images
        in: query
        description: Accept the loss of images that only this host has.
        schema: {type: boolean}
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/hosts/{host}/drain:
    parameters:
    - name: host
      in: path
      required: true
      schema: {type: string}
      description: The host's name.
    get:
      operationId: getDrain
      tags: [Hosts]
      summary: Show the plan or the progress of a drain
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Drain'}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/hosts/{host}/ok-to-stop:
    parameters:
    - name: host
      in: path
      required: true
      schema: {type: string}
      description: The host's name.
    get:
      operationId: checkHostStop
      tags: [Hosts]
      summary: Check whether a host may stop
      description: The verdict is in the field ok.
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/StopCheck'}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/ok-to-stop:
    get:
      operationId: checkHostsStop
      tags: [Hosts]
      summary: Check whether several hosts may stop together
      description: At least one parameter is required.
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - name: hosts
        in: query
        description: Names, separated by commas.
        schema: {type: string}
      - {name: zone, in: query, schema: {type: string}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/StopCheck'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/init:
    post:
      operationId: initCluster
      tags: [Hosts]
      summary: Form a new cluster on this host
      x-access: local
      security: []
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              properties: {name: {type: string}, admin_password: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [cluster_id, host, api_url]
                properties:
                  cluster_id: {type: string}
                  host: {type: string}
                  api_url: {type: string}
                  admin_password: {type: string, description: It is generated if the request had none.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/caches:
    get:
      operationId: listCaches
      tags: [Hosts]
      summary: List the caches on hypervisors
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - {name: image, in: query, schema: {type: string}, description: 'Only caches that hold this image. For a deleted one, those whose last report had any part of it.'}
      - {name: tag, in: query, schema: {type: string}, description: Only caches that hold an image with this tag.}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Caches'}}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/caches/{cache}:
    parameters:
    - {name: cache, in: path, required: true, schema: {type: string}}
    delete:
      operationId: removeCache
      tags: [Hosts]
      summary: Remove a cache
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/cache-orders:
    get:
      operationId: listCacheOrders
      tags: [Hosts]
      summary: List the orders to warm caches
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/CacheOrders'}}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}
    post:
      operationId: createCacheOrder
      tags: [Hosts]
      summary: Warm caches
      x-access: admin
      security:
      - {token: [admin]}
      description: >-
        The body has image or tag, and one of on, zone and all. A tag covers public images and those of the caller's
        project. The same request gives the same order, which stays in force until it is deleted.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                image: {type: string}
                follow:
                  type: boolean
                  description: With image, which must be listed. The order covers whichever version of its owner and name is listed.
                tag: {type: string}
                'on': {type: array, items: {type: string}}
                zone: {type: string}
                all: {type: boolean}
              additionalProperties: false
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/CacheOrder'}}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/cache-orders/{order}:
    parameters:
    - {name: order, in: path, required: true, schema: {type: string}}
    get:
      operationId: getCacheOrder
      tags: [Hosts]
      summary: Show how far each cache is with an order
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/CacheOrder'}}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: deleteCacheOrder
      tags: [Hosts]
      summary: End an order
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/join-tokens:
    post:
      operationId: createJoinToken
      tags: [Hosts]
      summary: Create a token with which one host, or several caches, can join
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              properties:
                role: {type: [string, 'null'], enum: [image, witness, cache, null]}
                uses: {type: integer, minimum: 1, maximum: 100000, description: Only with the role cache.}
              additionalProperties: false
      responses:
        '201':
          description: Created
          content:
            application/json:
              schema:
                type: object
                required: [token, role, expires_at_us]
                properties:
                  token: {type: string}
                  role: {type: string, enum: [image, witness, cache]}
                  uses: {type: integer}
                  expires_at_us: {type: integer}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/join-cluster:
    post:
      operationId: joinCluster
      tags: [Hosts]
      summary: Make this host join a cluster
      x-access: local
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [token]
              properties: {token: {type: string}, role: {type: string, enum: [image, witness]}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [cluster_id, host, host_id]
                properties:
                  cluster_id: {type: string}
                  host: {type: string}
                  host_id: {type: integer}
                  notes: {type: array, items: {type: string}}
                  warnings: {type: array, items: {type: string}, description: The host that is replaced may have had the only copy of images.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/join:
    post:
      operationId: admitHost
      tags: [Hosts]
      summary: Admit a host
      description: >-
        Only tesserad calls this, with the secret of a join token in secret. A cache sends
        cache_secret instead, and its request and reply are those of include/tessera/cache/protocol.h.
      x-access: open
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [csr, name, api_url, peer_address, raft_address]
              properties:
                secret: {type: string}
                csr: {type: string}
                name: {type: string}
                api_url: {type: string}
                peer_address: {type: string}
                raft_address: {type: string}
                zone: {type: string}
                version: {type: string}
                roles: {type: array, items: {type: string}}
                alt_names: {type: array, items: {type: string}}
                images_of:
                  type: object
                  required: [cluster_id, host_id]
                  properties: {cluster_id: {type: string}, generation: {type: string}, host_id: {type: integer}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [cluster_id, name, ca, cert, cluster_key, host_id, raft_id, chunk_bytes, hosts]
                properties:
                  cluster_id: {type: string}
                  name: {type: string}
                  ca: {type: string}
                  cert: {type: string}
                  cluster_key: {type: string}
                  host_id: {type: integer}
                  raft_id: {type: integer}
                  chunk_bytes: {type: integer}
                  notes: {type: array, items: {type: string}}
                  warnings: {type: array, items: {type: string}, description: The host that is replaced may have had the only copy of images.}
                  hosts:
                    type: array
                    items:
                      type: object
                      required: [id, name, peer_address, api_url]
                      properties:
                        id: {type: integer}
                        name: {type: string}
                        peer_address: {type: string}
                        api_url: {type: string}
                  settings: {type: object, additionalProperties: {type: string}}
                  lineage:
                    type: object
                    required: [drill, generations]
                    properties:
                      drill: {type: boolean}
                      generations:
                        type: array
                        items:
                          type: object
                          required: [id, parent, cause, index, term, host, at]
                          properties:
                            id: {type: string}
                            parent: {type: string}
                            cause: {type: string}
                            index: {type: integer}
                            term: {type: integer}
                            host: {type: integer}
                            at: {type: integer}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/generation:
    post:
      operationId: exchangeGeneration
      tags: [Hosts]
      summary: Exchange statements about generations
      description: Only tesserad calls this.
      x-access: open
      security: []
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Statement'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Statement'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/reset:
    get:
      operationId: getReset
      tags: [Hosts]
      summary: Show whether this host has state that a reset would move
      x-access: local
      security: []
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Reset'}}}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}
    post:
      operationId: resetHost
      tags: [Hosts]
      summary: Reset this host
      description: It keeps its image data and restarts.
      x-access: local
      security: []
      responses:
        '202':
          description: Accepted
          content: {application/json: {schema: {$ref: '#/components/schemas/Reset'}}}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/host/disks:
    get:
      operationId: listDisks
      tags: [Disks]
      summary: List this host's disks
      x-access: local
      security: []
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Disks'}}}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/host/disks/add:
    post:
      operationId: addDisk
      tags: [Disks]
      summary: Add a disk
      x-access: local
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [path]
              properties: {path: {type: string}}
              additionalProperties: false
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Disks'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/host/disks/adopt:
    post:
      operationId: adoptDisk
      tags: [Disks]
      summary: Take over a disk of another host
      x-access: local
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [path]
              properties: {path: {type: string}, host_is_off: {type: boolean}}
              additionalProperties: false
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Disks'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/host/disks/drain:
    post:
      operationId: drainDisk
      tags: [Disks]
      summary: Begin or cancel the drain of a disk
      x-access: local
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [path]
              properties: {path: {type: string}, cancel: {type: boolean}}
              additionalProperties: false
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Disks'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/host/disks/remove:
    post:
      operationId: removeDisk
      tags: [Disks]
      summary: Remove a disk
      x-access: local
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [path]
              properties: {path: {type: string}, accept_data_loss: {type: boolean}}
              additionalProperties: false
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Disks'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/host/disks/refetch:
    post:
      operationId: refetchDisk
      tags: [Disks]
      summary: Fetch the data of an unusable disk from other hosts now
      x-access: local
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [path]
              properties: {path: {type: string}}
              additionalProperties: false
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Disks'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/host/volumes:
    put:
      operationId: reportVolumes
      tags: [Disks]
      summary: Report the state of this host's cloud volumes
      x-access: local
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                wanted: {type: boolean}
                warnings:
                  type: array
                  items:
                    type: object
                    required: [code, message]
                    properties:
                      code: {type: string, enum: [VOLUME_API_DOWN, VOLUME_DELETED, VOLUME_FAILED]}
                      message: {type: string}
              additionalProperties: false
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Disks'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/replicas:
    get:
      operationId: listReplicas
      tags: [Replicas]
      summary: List the replicas of all images
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - {name: host, in: query, schema: {type: string}}
      - name: missing
        in: query
        description: List only images that lack something.
        schema: {type: boolean}
      - {name: marker, in: query, schema: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [images, next]
                properties:
                  images:
                    type: array
                    items:
                      type: object
                      required: [id, name, size, replicas, replicas_wanted, lacks]
                      properties:
                        id: {type: string}
                        name: {type: [string, 'null']}
                        size: {type: integer}
                        replicas: {type: array, items: {$ref: '#/components/schemas/Replica'}}
                        replicas_wanted: {type: [integer, 'null']}
                        lacks: {type: array, items: {type: string, enum: [host, replicas, zones]}}
                  next: {type: [string, 'null']}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/replicas:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    get:
      operationId: getReplicas
      tags: [Replicas]
      summary: Show an image's replicas
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [image_id, manifest, replicas, replicas_wanted, replicas_of_others]
                properties:
                  image_id: {type: string}
                  manifest: {type: [string, 'null']}
                  replicas: {type: array, items: {$ref: '#/components/schemas/Replica'}}
                  replicas_wanted: {type: [integer, 'null']}
                  replicas_of_others: {type: integer}
                  other_replicas:
                    type: array
                    items: {$ref: '#/components/schemas/Replica'}
                    description: Replicas on hosts outside the placement.
                  unavailable: {type: string, description: 'The hosts and disks that may have data of the image, and cannot be read.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}
    put:
      operationId: setReplicas
      tags: [Replicas]
      summary: Set an image's number of replicas
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [replicas]
              properties:
                replicas: {type: [integer, 'null'], minimum: 1, description: 'With null, the cluster''s setting applies.'}
              additionalProperties: false
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/verify:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    post:
      operationId: verifyReplica
      tags: [Replicas]
      summary: Verify a part of a replica
      description: Repeat the call from next until that reaches chunks.
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [host]
              properties:
                host: {type: string}
                from: {type: integer}
                quick: {type: boolean}
                run:
                  type: integer
                  description: A random number other than 0. Calls with the same one read a chunk once on each host, however many images have it.
                job:
                  type: object
                  required: [id, kind]
                  properties:
                    id: {type: string}
                    kind: {type: string}
                    subject: {type: string}
                    bytes_done: {type: integer}
                    bytes_total: {type: integer}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [chunks, next, bytes, bad, gone]
                properties:
                  chunks: {type: integer}
                  next: {type: integer}
                  bytes: {type: integer}
                  bad: {type: integer}
                  gone: {type: integer}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/scrub:
    post:
      operationId: startScrub
      tags: [Replicas]
      summary: Start a scrub on all hosts
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/rebalance:
    get:
      operationId: getRebalance
      tags: [Replicas]
      summary: Show the plan or the progress of a rebalance
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [version, state, images, images_moving, copies, bytes, seconds, hosts]
                properties:
                  version: {type: string}
                  state: {type: string}
                  images: {type: integer}
                  images_moving: {type: integer}
                  copies: {type: integer}
                  bytes: {type: integer}
                  seconds: {type: integer}
                  left_out:
                    type: array
                    description: The hosts to which no replica can move at present.
                    items:
                      type: object
                      required: [host, reasons, text]
                      properties:
                        host: {type: string}
                        reasons: {type: array, items: {type: string, enum: [down, maintenance, drain, disk, full, closed]}}
                        text: {type: string}
                  hosts:
                    type: array
                    items:
                      type: object
                      required: [host, bytes_before, bytes_after, bytes_to_fetch, total_bytes]
                      properties:
                        host: {type: [string, 'null']}
                        bytes_before: {type: integer}
                        bytes_after: {type: integer}
                        bytes_to_fetch: {type: integer}
                        total_bytes: {type: integer}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}
    post:
      operationId: startRebalance
      tags: [Replicas]
      summary: Start a rebalance
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [version]
              properties: {version: {type: string, description: The version of the plan that was shown.}}
              additionalProperties: false
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: cancelRebalance
      tags: [Replicas]
      summary: Cancel the rebalance
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/backup:
    get:
      operationId: createBackup
      tags: [Backups]
      summary: Download a backup of the metadata
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - name: secrets
        in: query
        description: Include passwords and keys. Only the local socket allows this.
        schema: {type: boolean}
      responses:
        '200': {description: OK, content: {application/octet-stream: {}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/backup/images/{image}/manifest:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    get:
      operationId: getManifestForBackup
      tags: [Backups]
      summary: Get the list of an image's chunks for a backup
      description: This is like getManifest, but includes staged data, and gives the stored form of a snapshot that shares blocks. The caller also needs the right download_image.
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200': {description: OK, content: {application/octet-stream: {}}}
        '204': {description: The image has no data.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/backup/images/{image}/data:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    get:
      operationId: getDataForBackup
      tags: [Backups]
      summary: Read an image's data for a backup
      description: This is like a download, but includes staged data, gives the stored form of a snapshot that shares blocks, and causes no image.send notice. The caller also needs the right download_image.
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - {name: Range, in: header, schema: {type: string}}
      - {name: X-Tessera-Encoding, in: header, schema: {type: string, enum: [chunks]}, description: The reply may then consist of encoded chunks (docs/formats.md).}
      responses:
        '200': {description: OK, content: {application/octet-stream: {}, application/vnd.tessera.chunks: {}}}
        '204': {description: The image has no data.}
        '206': {description: The requested range., content: {application/octet-stream: {}, application/vnd.tessera.chunks: {}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '416': {$ref: '#/components/responses/BadRange'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/runs:
    post:
      operationId: reportRun
      tags: [Backups]
      summary: Report a run of a timed command
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [kind, subject, outcome]
              properties:
                kind: {type: string, pattern: '^[a-z_]{1,32}$'}
                subject: {type: string, maxLength: 255, description: What tells schedules of one kind apart.}
                outcome: {type: string, enum: [started, good, failed]}
                error: {type: string, maxLength: 255, description: The cause. Only a failed run has it.}
                every_ms: {type: integer, minimum: 0, description: The timer's interval. 0 is a run by hand.}
                machine: {type: string, maxLength: 255, description: 'Where it ran, so that a good run elsewhere does not hide its failure. Over the local socket, the name of that host counts.'}
                own_line: {type: boolean, description: A run by hand does not share its line with other subjects.}
                one_line: {type: boolean, description: 'The kind has one subject at a time, so a new subject replaces the last.'}
                took_ms: {type: integer, minimum: 0}
                facts: {type: object, maxProperties: 16, additionalProperties: {type: integer}}
                unprotected: {type: array, maxItems: 16, items: {$ref: '#/components/schemas/Unprotected'}}
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/runs/{run}:
    parameters:
    - name: run
      in: path
      required: true
      schema: {type: string}
      description: The id of one of the runs in the status.
    delete:
      operationId: forgetRun
      tags: [Backups]
      summary: Stop expecting a timed command
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/restore:
    post:
      operationId: restoreBackup
      tags: [Backups]
      summary: Restore a backup on a host that is in no cluster
      x-access: local
      security: []
      requestBody: {required: true, content: {application/octet-stream: {}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Restored'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/restore/drill:
    post:
      operationId: drillRestore
      tags: [Backups]
      summary: Restore a backup as a drill, which does not act on other services
      x-access: local
      security: []
      requestBody: {required: true, content: {application/octet-stream: {}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Restored'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/hosts/{host}/orphans:
    parameters:
    - name: host
      in: path
      required: true
      schema: {type: string}
      description: The host's name.
    get:
      operationId: listOrphans
      tags: [Backups]
      summary: Count the data on a host that belongs to no image
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - name: after
        in: query
        description: Also list the manifests after this one. An empty value begins the list.
        schema: {type: string}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [count, bytes]
                properties:
                  count: {type: integer}
                  bytes: {type: integer}
                  pieces: {type: integer, description: Pieces of uploads that the cluster does not know.}
                  chunks: {type: integer, description: Chunks that no manifest explains.}
                  fragment_bytes: {type: integer, description: The size of these pieces and chunks.}
                  unseen: {type: array, items: {type: string}, description: Disks that have failed and may have further orphans.}
                  listing: {type: string, description: A digest of which orphans there are.}
                  stale: {type: boolean}
                  manifests:
                    type: array
                    items:
                      type: object
                      required: [manifest, size]
                      properties: {manifest: {type: string}, size: {type: integer}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: removeListedOrphans
      tags: [Backups]
      summary: Move the orphans that a host has listed to its trash
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - name: listing
        in: query
        required: true
        description: As in the list. The answer is 409 if the host's orphans have changed since.
        schema: {type: string}
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/orphans/{manifest}/recover:
    parameters:
    - {name: manifest, in: path, required: true, schema: {type: string}}
    post:
      operationId: recoverOrphan
      tags: [Backups]
      summary: Make an image of orphaned data
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              properties: {hosts: {type: array, items: {type: string}, description: These hosts are asked first.}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [outcome, image_id, name, disk_format, size]
                properties:
                  outcome: {type: string}
                  image_id: {type: string}
                  name: {type: [string, 'null']}
                  disk_format: {type: [string, 'null']}
                  size: {type: [integer, 'null']}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/orphans:
    delete:
      operationId: removeOrphans
      tags: [Backups]
      summary: Order the hosts to remove the orphans that they have now, listed or not
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - name: hosts
        in: query
        description: Only the hosts with these ids, separated by commas.
        schema: {type: string}
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/inspect:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    get:
      operationId: inspectImage
      tags: [Images]
      summary: Inspect an image's stored data
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [image_id, format, disk_format, container_format, data_is, finding, size, missing_bytes, virtual_size, ok, cut_off]
                properties:
                  image_id: {type: string}
                  format: {type: string}
                  disk_format: {type: [string, 'null']}
                  container_format: {type: [string, 'null']}
                  data_is: {type: [string, 'null']}
                  nova: {type: [string, 'null'], description: 'Why Nova, Cinder or QEMU will refuse the disk, and what helps.'}
                  finding: {type: [string, 'null']}
                  size: {type: integer}
                  missing_bytes: {type: integer}
                  virtual_size: {type: [integer, 'null']}
                  ok: {type: boolean}
                  cut_off: {type: boolean}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/format:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    put:
      operationId: setFormat
      tags: [Images]
      summary: Correct the disk format of stored data
      description: The caller needs the right modify_image.
      x-access: user
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [disk_format]
              properties: {disk_format: {type: string, enum: [raw, qcow2, vmdk, vhd, vhdx, vdi, iso]}}
              additionalProperties: false
      responses:
        '200': {description: OK, content: {application/json: {schema: {type: object, properties: {}}}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '415': {$ref: '#/components/responses/WrongFormat'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/check:
    post:
      operationId: checkImages
      tags: [Images]
      summary: Check whether up to 1000 new images would be refused
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [images]
              properties:
                images:
                  type: array
                  items:
                    type: object
                    required: [image]
                    properties:
                      image: {type: object, additionalProperties: true, description: The body of POST /v2/images.}
                      size: {type: integer}
                      members: {type: integer}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [refusals, allow_cut_off, raw_strict, nova_strict, image_size_cap, image_member_quota, replicas]
                properties:
                  refusals:
                    type: array
                    items: {type: [string, 'null']}
                    description: The reason for each image, or null.
                  allow_cut_off: {type: boolean}
                  raw_strict: {type: boolean}
                  nova_strict: {type: boolean}
                  keeps_odd: {type: boolean, description: "Migrated data that is odd but safe is marked, and not refused."}
                  image_size_cap: {type: integer}
                  image_member_quota: {type: integer}
                  replicas: {type: integer}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/origin:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    put:
      operationId: setOrigin
      tags: [Images]
      summary: Record where a migrated image came from
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [from, created_at, updated_at]
              properties:
                from: {type: string}
                created_at: {type: string, format: date-time}
                updated_at: {type: string, format: date-time}
              additionalProperties: false
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/data:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    put:
      operationId: refillImage
      tags: [Replicas]
      summary: Give an image its lost data back
      description: >-
        The body must have a Content-Length, and be exactly the data that the image had. A snapshot that shares blocks takes its stored form or its own bytes.
        A request with `form=stored` is refused with 400.
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/octet-stream: {}
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/chunks:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}}
    post:
      operationId: sendImageChunks
      tags: [Replicas]
      summary: Ask which chunks an image has lost, or send them
      description: >-
        The body has the manifest that the image's record names (formats.md), and then the plain bytes of any of its chunks, in their order. Send the manifest alone,
        and then again with the chunks that the answer lists. When none is missing, the image has a whole replica again.
      parameters:
      - {name: X-Tessera-Encoding, in: header, schema: {type: string, enum: [chunks]}, description: The chunks behind the manifest are encoded (docs/formats.md).}
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/octet-stream: {}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/MissingChunks'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/chunks/upload:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}}
    post:
      operationId: startUploadByManifest
      tags: [Uploads]
      summary: Begin an upload that needs only the chunks that the cluster lacks
      description: >-
        Send its pieces with sendPieceChunks, and seal it like any other upload. The answer is 409 if the cluster has another chunk_bytes,
        and for a stored form while share_snapshot_blocks is off.
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [manifest, length, chunk_bytes]
              properties:
                manifest: {type: string, description: 'Its SHA-256, which becomes the fingerprint of the upload.'}
                length: {type: integer, description: Of the data that the manifest describes.}
                chunk_bytes: {type: integer}
                stored_form:
                  type: object
                  description: The data is the stored form of a snapshot with this size and checksum. The cluster reads it through its map before the image becomes active.
                  required: [size, sha512]
                  properties: {size: {type: integer}, sha512: {type: string}}
      responses:
        '201':
          description: Created
          content: {application/json: {schema: {$ref: '#/components/schemas/Upload'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/requeue:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    post:
      operationId: requeueImage
      tags: [Images]
      summary: Let an empty image accept data again
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [size]
              properties: {size: {type: integer, minimum: 0, maximum: 0}}
              additionalProperties: false
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/mirror:
    get:
      operationId: listMirrored
      tags: [Images]
      summary: List mirrored and promoted images
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - {name: marker, in: query, schema: {type: string}}
      - {name: pairs_after, in: query, schema: {type: string}, description: Adds the pairs of projects after this marker.}
      - {name: merge_base, in: query, schema: {type: string}, description: Adds the merge base of this image.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [cluster, generation, drill, images, next]
                properties:
                  cluster: {type: string}
                  generation: {type: string, description: Empty in the cluster's first generation.}
                  drill: {type: boolean}
                  continues: {$ref: '#/components/schemas/ContinuedGenerations'}
                  now: {type: integer, description: Microseconds since 1970.}
                  public_scope: {enum: [cluster, domain], description: The setting of the host that answers.}
                  sources: {type: object, additionalProperties: {$ref: '#/components/schemas/MirrorSource'}, description: By the ids of the clusters.}
                  images: {type: array, items: {$ref: '#/components/schemas/MirrorMark'}}
                  pairs: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/ProjectPair'}}
                  next_pair: {type: [string, 'null'], description: The marker of the next page of pairs.}
                  merge_base: {oneOf: [{$ref: '#/components/schemas/MergeBase'}, {type: 'null'}]}
                  next: {type: [string, 'null']}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/mirror/deletions/{image}:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    get:
      operationId: getDeletion
      tags: [Images]
      summary: Say whether this cluster has a record of deleting an image
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [cluster, generation, drill, gone]
                properties:
                  cluster: {type: string}
                  generation: {type: string, description: Empty in the cluster's first generation.}
                  drill: {type: boolean}
                  continues: {$ref: '#/components/schemas/ContinuedGenerations'}
                  gone:
                    enum: [pending, deleted, null]
                    description: With pending it can still be undeleted. An image that exists and an unknown id both have null.
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/mirror/images/{image}:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    get:
      operationId: getMirrorMark
      tags: [Images]
      summary: Say where an image is mirrored from
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [cluster, generation, drill, mark]
                properties:
                  cluster: {type: string}
                  generation: {type: string, description: Empty in the cluster's first generation.}
                  drill: {type: boolean}
                  continues: {$ref: '#/components/schemas/ContinuedGenerations'}
                  mark: {oneOf: [{$ref: '#/components/schemas/MirrorMark'}, {type: 'null'}]}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}
    put:
      operationId: setMirrorMark
      tags: [Images]
      summary: Mark an image as a read-only copy of another cluster's
      x-access: admin
      security:
      - {token: [admin]}
      description: Only administrators who send the source's cluster id in the header X-Tessera-Mirror can change the image afterwards.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [cluster, generation, from]
              properties:
                cluster: {type: string}
                generation: {type: string}
                from: {type: string, description: The source's URL.}
                create: {type: boolean, description: 'Creates the image, private and without an owner.'}
                name: {type: [string, 'null'], description: The name of the image that is created.}
                adopt: {type: boolean, description: The image need not be a copy from that cluster yet.}
                data: {type: boolean, description: Its data has the source's checksums.}
                gone: {enum: [pending, deleted]}
                created_at: {type: string}
                updated_at: {type: string}
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: promoteImage
      tags: [Images]
      summary: Make a mirrored image this cluster's own
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/mirror/sources/{cluster}:
    parameters:
    - name: cluster
      in: path
      required: true
      schema: {type: string}
      description: The source's id.
    post:
      operationId: reportToMirrorSource
      tags: [Images]
      summary: Record a run of a mirror or a promotion, for the way back
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [event]
              properties:
                event: {enum: [run, way_back, promotion]}
                seen_at: {type: integer, description: The source's time when the run began.}
                tags: {type: array, maxItems: 32, items: {type: string}, description: What a run selects.}
                delay_ms: {type: integer, description: 'With tags: how long that run keeps deleted images.'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema: {$ref: '#/components/schemas/MirrorSource'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/compressed:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    get:
      operationId: getCompressed
      tags: [Images]
      summary: Download a range of an image's data as one zstd frame
      x-access: user
      security:
      - {token: []}
      description: It needs the rights of a download. A host serves 16 such requests of administrators and 4 of other users at a time.
      parameters:
      - name: form
        in: query
        description: With `stored`, an administrator gets the stored form of a snapshot that shares blocks, or 409 while share_snapshot_blocks is off.
        schema: {type: string}
      - {name: manifest, in: query, description: 'With the SHA-256 of the stored manifest, the stored form is given whatever that setting is.', schema: {type: string}}
      - name: Range
        in: header
        description: One range of at most 4 MiB. A smaller image needs none.
        schema: {type: string}
      - {name: X-Tessera-Encoding, in: header, schema: {type: string, enum: [chunks]}, description: Data that would hardly shrink is then sent plain.}
      responses:
        '200':
          description: OK
          content:
            application/zstd:
              schema: {type: string, format: binary}
            application/octet-stream: {}
        '204': {description: The image has no data.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/project-pairs:
    get:
      operationId: listProjectPairs
      tags: [Images]
      summary: List the partners of the sources' projects
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - {name: marker, in: query, schema: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [pairs, next_pair]
                properties:
                  pairs: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/ProjectPair'}}
                  next_pair: {type: [string, 'null'], description: The marker of the next page of pairs.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}
    post:
      operationId: setProjectPairs
      tags: [Images]
      summary: Store pairs of projects, without changing any image
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [pairs]
              properties:
                pairs: {type: array, maxItems: 1000, items: {$ref: '#/components/schemas/ProjectPair'}}
      responses:
        '204': {description: Stored}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/merge-bases/{image}:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    get:
      operationId: getMergeBase
      tags: [Images]
      summary: Show what was last copied of an image
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [merge_base, members]
                properties:
                  members: {type: object, additionalProperties: {type: string}, description: 'The answer of each member, even while the image is not shared.'}
                  merge_base: {oneOf: [{$ref: '#/components/schemas/MergeBase'}, {type: 'null'}]}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}
    put:
      operationId: setMergeBase
      tags: [Images]
      summary: Record what was copied of an image
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/MergeBase'
      responses:
        '204': {description: Stored}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/origins:
    get:
      operationId: listOrigins
      tags: [Images]
      summary: List migrated images
      x-access: admin
      security:
      - {token: [admin]}
      parameters:
      - name: from
        in: query
        description: List the images of this source.
        schema: {type: string}
      - name: all
        in: query
        description: List those of all sources.
        schema: {type: boolean}
      - {name: marker, in: query, schema: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [images, next]
                properties:
                  images:
                    type: array
                    items:
                      type: object
                      required: [id, from, name]
                      properties: {id: {type: string}, from: {type: string}, name: {type: [string, 'null']}}
                  next: {type: [string, 'null']}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/about:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    get:
      operationId: getAboutImage
      tags: [Images]
      summary: Show who shares an image, and why its import failed
      description: The caller needs the right get_image.
      x-access: user
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [owner_name, import_failure]
                properties:
                  owner_name:
                    type: [string, 'null']
                    description: The name of the project that owns a shared image. It is null for other images, and with an external Keystone.
                  import_failure:
                    type: [string, 'null']
                    description: Why the last import failed. An owner who may not read the task gets a text that does not name the source. Other projects get null.
                  upload_failure:
                    type: [string, 'null']
                    description: Why the last upload to a queued image failed. Only its owner and administrators get it.
                  former_members:
                    type: array
                    items: {type: string}
                    description: The projects that get the image back if its visibility becomes shared again. Only its owner and administrators get them.
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/manifest:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    get:
      operationId: getManifest
      tags: [Downloads]
      summary: Get the list of an image's chunks
      description: The caller needs the same rights as for a download. The ETag is the SHA-256 of the body, whose format is in formats.md.
      x-access: user
      parameters:
      - name: form
        in: query
        description: With `stored`, an administrator gets the stored form of a snapshot that shares blocks, or 409 while share_snapshot_blocks is off.
        schema: {type: string}
      - {name: manifest, in: query, description: 'With the SHA-256 of the stored manifest, the stored form is given whatever that setting is.', schema: {type: string}}
      responses:
        '200': {description: OK, content: {application/octet-stream: {}}}
        '204': {description: The image has no data.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/ticket:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    post:
      operationId: createTicket
      tags: [Downloads]
      summary: Create a short-lived download URL for a browser
      description: The caller needs the right download_image, and a token even on the local socket.
      x-access: user
      responses:
        '201':
          description: Created
          content:
            application/json:
              schema:
                type: object
                required: [url, seconds]
                properties: {url: {type: string}, seconds: {type: integer}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/downloads/{ticket}/{file_name}:
    parameters:
    - {name: ticket, in: path, required: true, schema: {type: string}}
    - {name: file_name, in: path, required: true, schema: {type: string}}
    get:
      operationId: downloadByTicket
      tags: [Downloads]
      summary: Download with a ticket
      description: After 60 seconds a ticket can only resume a download. It ends with its creator's token.
      x-access: open
      security: []
      parameters:
      - {name: Range, in: header, schema: {type: string}}
      - {name: If-Range, in: header, schema: {type: string}}
      - {name: If-None-Match, in: header, schema: {type: string}}
      responses:
        '200': {description: OK, content: {application/octet-stream: {}}}
        '204': {description: The image has no data.}
        '206': {description: The requested range., content: {application/octet-stream: {}}}
        '304': {description: Not modified}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '416': {$ref: '#/components/responses/BadRange'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/ceph:
    get:
      operationId: getCeph
      tags: [Images]
      summary: Tell `tessera ceph sync` whether it has work on this host
      x-access: admin
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [pool, holder, drill, applied, temp_prefix]
                properties:
                  pool: {type: [string, 'null'], description: The setting ceph_pool.}
                  holder: {type: boolean, description: This host holds the admin endpoint.}
                  chosen: {type: boolean, description: 'The log names this host as the holder, so it is that or will be soon.'}
                  chosen_host: {type: [string, 'null'], description: The name of the host that the log names.}
                  drill: {type: boolean}
                  applied: {type: integer, description: Images and entries do not change while this log index stays.}
                  temp_prefix: {type: string, description: The start of this cluster's temporary names in the pool. A restore changes it.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/ceph/images:
    get:
      operationId: listCephImages
      tags: [Images]
      summary: List all images, and whether the pool should have them
      x-access: admin
      parameters:
      - {name: marker, in: query, schema: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [images, next]
                properties:
                  images:
                    type: array
                    items:
                      type: object
                      properties:
                        id: {type: string}
                        name: {type: [string, 'null']}
                        status: {type: string}
                        size: {type: [integer, 'null']}
                        sha512: {type: [string, 'null'], description: The SHA-512 of its data.}
                        wanted: {type: boolean, description: 'It is active, raw and not empty.'}
                  next: {type: [string, 'null'], description: The marker of the next page. A page before the last one may be empty.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/ceph/images/{image}:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}, description: The image's id.}
    get:
      operationId: getCephImage
      tags: [Images]
      summary: Say whether an image is in the Ceph pool, and why not
      description: The answer is 404 without the setting ceph_pool.
      x-access: user
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [state, clones, reason]
                properties:
                  state: {type: string, enum: [ready, waiting, writing, posted, missing, failed, unsuitable]}
                  clones: {type: boolean, description: Nova and Cinder can clone it now.}
                  reason: {type: [string, 'null'], description: A sentence for people.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/ceph/entries:
    get:
      operationId: listCephEntries
      tags: [Images]
      summary: List the entries of the copies in the pool
      x-access: admin
      parameters:
      - {name: marker, in: query, schema: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [entries, next]
                properties:
                  entries: {type: array, items: {$ref: '#/components/schemas/CephEntry'}}
                  next: {type: [string, 'null'], description: The marker of the next page. A page before the last one may be empty.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/ceph/entries/{image}:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}, description: The image's id.}
    put:
      operationId: putCephEntry
      tags: [Images]
      summary: Replace the entry of a copy
      description: >-
        `version` is the one that was read, or 0. Only the holder of the admin endpoint accepts this, and no drill does. A posted entry
        stays so until its image has data, and a ready one needs the image's hash.
      x-access: local
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CephEntry'}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CephEntry'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: deleteCephEntry
      tags: [Images]
      summary: Delete the entry of an image that is deleted for good
      x-access: local
      security: []
      parameters:
      - {name: version, in: query, required: true, schema: {type: integer, minimum: 1}}
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/deleted-images:
    get:
      operationId: listDeletedImages
      tags: [Images]
      summary: List the deleted images that can still be undeleted
      description: A project sees its own, and administrators see all (undelete.md).
      x-access: user
      parameters:
      - {name: marker, in: query, schema: {type: string}}
      - {name: limit, in: query, schema: {type: integer, minimum: 1}, description: A page has at most 200 images.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [deleted_images, delete_delay]
                properties:
                  deleted_images:
                    type: array
                    items:
                      type: object
                      required: [image, deleted_at, purge_at]
                      properties:
                        image: {type: object, additionalProperties: true, description: As the Image API showed it.}
                        deleted_at: {type: string, format: date-time}
                        purge_at: {type: string, format: date-time}
                  delete_delay: {type: integer, description: The setting in seconds. It is 0 if images are deleted at once.}
                  snapshots_share_blocks: {type: boolean, description: 'Only if true. Deleting a snapshot may then free less than its size.'}
                  next: {type: string, description: The path of the next page. A page before the last one may be empty.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/deleted-images/{image}:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}, description: The image's id.}
    delete:
      operationId: purgeImage
      tags: [Images]
      summary: End the delay of a deleted image
      description: The caller needs the right delete_image.
      x-access: user
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/deleted-images/{image}/undelete:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}, description: The image's id.}
    post:
      operationId: undeleteImage
      tags: [Images]
      summary: Bring a deleted image back
      description: >-
        The caller needs the right delete_image, and the image must fit into its project's quota. If its name has a history and a listed version, it comes back
        hidden, no more visible than that version, and without the members that it lacks.
      x-access: user
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: object, additionalProperties: true, description: As the Image API shows it.}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '413': {$ref: '#/components/responses/TooLarge'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/replace:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}, description: The image's id.}
    post:
      operationId: replaceImage
      tags: [Images]
      summary: Make an active image the only listed one of its owner with its name
      description: >-
        One change lists the image and hides the others. It gets exactly the members of the listed versions, or else of the last published one.
        If the name becomes less open, so do its published versions. It withdraws nothing (versions.md).
        The caller needs the right modify_image for each listed image, and add_member or delete_member if its members change.
        The properties os_glance_version_state, os_glance_version_published and os_glance_version_build record the history.
        A patch of the name removes them, and so does one of the owner unless it also sets os_glance_version_published.
        409: the image is not active, other projects would lose the name or gain it unasked, a listed image is a backup of a server, or another version than from is listed.
        415: its data was withdrawn (reason withdrawn), or it is empty, cut off or no disk, and that of the name's last version is not.
      x-access: user
      parameters:
      - {name: name, in: query, schema: {type: string}, description: The image gets this name in the same change.}
      - name: visibility
        in: query
        schema: {type: string, enum: [public, community, shared, private]}
        description: The image gets it. Without it, a public or community image that is more open than the name is refused.
      - {name: force, in: query, schema: {type: boolean}, description: List it although its data was withdrawn.}
      - name: from
        in: query
        schema: {type: string}
        description: The id of the version that must still be listed. If the image is an earlier version, this is a rollback of that one, as clients of 2.1.0 mean it.
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: object, additionalProperties: true, description: As the Image API shows it.}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/WrongFormat'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/rollback:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}, description: The id of the bad version.}
    post:
      operationId: rollBackImage
      tags: [Images]
      summary: Withdraw a version, and list the last good one
      description: >-
        One change withdraws the image and the versions with the same data, properties and tags. If the name meant one of them, or nothing is listed,
        it lists the last earlier version that is active and can be downloaded, as replaceImage would. A repeated rollback changes nothing.
        409: there is no such version, or the request lacks force or visibility. 415: the data of that version is flawed or withdrawn.
      x-access: user
      parameters:
      - {name: to, in: query, schema: {type: string}, description: The id of the version to list instead.}
      - name: visibility
        in: query
        schema: {type: string, enum: [public, community, shared, private]}
        description: The name gets it. It is needed if the version to list has another one than the name.
      - {name: force, in: query, schema: {type: boolean}, description: 'It is needed if the image is hidden, and is an earlier version or was never published.'}
      responses:
        '200':
          description: The listed version
          content: {application/json: {schema: {type: object, additionalProperties: true, description: As the Image API shows it.}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/WrongFormat'}
        default: {$ref: '#/components/responses/Failure'}
    get:
      operationId: previewRollback
      tags: [Images]
      summary: Ask what a rollback would do
      description: 'The caller needs the right modify_image. 409: no version can be listed.'
      x-access: user
      parameters:
      - {name: to, in: query, schema: {type: string}, description: As for rollBackImage.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [target, stays, visibility, needs_visibility, needs_force, withdraws, skips]
                properties:
                  target: {type: object, additionalProperties: true, description: 'The version that would be listed, as the Image API shows it now.'}
                  stays: {type: boolean, description: The target is listed already.}
                  visibility: {type: string, description: The one that the name has now.}
                  needs_visibility: {type: boolean}
                  needs_force: {type: boolean}
                  withdraws: {type: array, items: {type: string}, description: The ids of the versions that would become withdrawn.}
                  skips:
                    type: array
                    description: The earlier versions that it would pass, the latest first.
                    items:
                      type: object
                      required: [id, reason]
                      properties:
                        id: {type: string}
                        reason: {type: string, description: 'For people, such as "it is not active".'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/image-replacement:
    get:
      operationId: checkReplacement
      tags: [Images]
      summary: Ask before an upload which images a new version would replace
      description: It refuses as replaceImage would refuse the finished image.
      x-access: user
      parameters:
      - {name: name, in: query, required: true, schema: {type: string}, description: The new version's name.}
      - {name: visibility, in: query, schema: {type: string, enum: [public, community, shared, private]}, description: The default is shared.}
      - {name: owner, in: query, schema: {type: string}, description: The default is the caller's project. Only administrators can name another.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [replaces]
                properties:
                  replaces: {type: array, items: {type: string}, description: 'The ids of the listed versions, or else of the last published one.'}
                  history: {type: boolean, description: It is always true.}
                  rollback: {type: boolean, description: 'The host has rollBackImage and the parameter force. Hosts of 2.1.0 omit it.'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/links:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    post:
      operationId: createLink
      tags: [Downloads]
      summary: Create a link to an active image
      description: The caller needs the right download_image (links.md).
      x-access: user
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              properties:
                seconds: {type: integer, minimum: 1, maximum: 31536000, description: The default is 3600.}
                file_name: {type: string}
      responses:
        '201':
          description: Created
          content: {application/json: {schema: {$ref: '#/components/schemas/Link'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        default: {$ref: '#/components/responses/Failure'}
    get:
      operationId: listLinks
      tags: [Downloads]
      summary: List an image's links
      description: A project sees its own, also while it cannot see the image. The image's project and administrators see all. Links that are known to have ended for good are left out.
      x-access: user
      parameters:
      - {name: marker, in: query, schema: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [links]
                properties:
                  links: {type: array, items: {$ref: '#/components/schemas/Link'}}
                  next: {type: string, description: The path of the next page.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/links/{link}:
    parameters:
    - name: image
      in: path
      required: true
      schema: {type: string}
      description: The image's id.
    - {name: link, in: path, required: true, schema: {type: string}}
    delete:
      operationId: revokeLink
      tags: [Downloads]
      summary: Revoke a link
      description: Callers may revoke the links that they see, but readers only their own.
      x-access: user
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/links/{secret}/{file_name}:
    parameters:
    - {name: secret, in: path, required: true, schema: {type: string}}
    - {name: file_name, in: path, required: true, schema: {type: string}}
    get:
      operationId: downloadByLink
      tags: [Downloads]
      summary: Download through a link
      description: Every invalid link gets the same 404.
      x-access: open
      security: []
      parameters:
      - {name: Range, in: header, schema: {type: string}}
      - {name: If-Range, in: header, schema: {type: string}}
      - {name: If-None-Match, in: header, schema: {type: string}}
      - {name: If-Modified-Since, in: header, schema: {type: string}}
      responses:
        '200': {description: 'The whole file, also for a request with several ranges.', content: {application/octet-stream: {}}}
        '206': {description: The requested range., content: {application/octet-stream: {}}}
        '304': {description: Not modified}
        '400': {$ref: '#/components/responses/BadRequest'}
        '404': {$ref: '#/components/responses/NotFound'}
        '416': {$ref: '#/components/responses/BadRange'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/uploads:
    get:
      operationId: listUploads
      tags: [Uploads]
      summary: List the project's unfinished uploads
      x-access: user
      parameters:
      - name: owner
        in: query
        description: For administrators, the id of another project whose uploads are listed.
        schema: {type: string}
      - name: can_stage
        in: query
        description: With true, the reply has the field of this name.
        schema: {type: boolean}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [uploads]
                properties:
                  uploads: {type: array, items: {$ref: '#/components/schemas/Upload'}}
                  digest_chunk_bytes: {type: integer, description: What a new upload with chunk_digests would get.}
                  can_stage: {type: boolean, description: 'Whether uploads take stage, and imports staged_image.'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failure'}
    post:
      operationId: startUpload
      tags: [Uploads]
      summary: Begin an upload in pieces into a queued image
      description: This and all calls on an upload need the right upload_image, and those that read also get_image.
      x-access: user
      parameters:
      - name: keep_image
        in: query
        description: With false, the image is deleted if the upload expires.
        schema: {type: boolean}
      - name: stage
        in: query
        description: With true, the data is staged for imports.
        schema: {type: boolean}
      - name: fingerprint
        in: query
        description: 64 hexadecimal digits that mark the upload as yours.
        schema: {type: string}
      - name: chunk_digests
        in: query
        description: With true, the host may give the pieces digests by chunks.
        schema: {type: boolean}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [image, size]
              properties: {image: {type: string}, size: {type: integer}}
              additionalProperties: false
      responses:
        '201':
          description: Created
          content: {application/json: {schema: {$ref: '#/components/schemas/Upload'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/uploads/inspect:
    post:
      operationId: inspectFile
      tags: [Uploads]
      summary: Ask whether the first bytes of a file show that it is no disk
      description: It stores nothing. The web UI asks before it sends a file.
      x-access: user
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [head, size]
              properties:
                head: {type: string, description: 'The first 36,864 bytes, or all of a smaller file, in base64url.'}
                size: {type: integer}
                name: {type: string, description: The file's name tells of files that VMware keeps beside a disk.}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [data_is, packed, unpackable]
                properties:
                  data_is: {type: [string, 'null'], description: What the file is in place of a disk.}
                  packed: {type: boolean, description: It is compressed or an archive.}
                  unpackable: {type: boolean, description: An import can unpack it.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/uploads/check:
    post:
      operationId: checkUpload
      tags: [Uploads]
      summary: Ask whether rights, quota and the size limit would allow an upload
      description: It creates and reserves nothing. A refusal is the one that creating the images or sending their data would get.
      x-access: user
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [image, sizes]
              properties:
                image: {type: object, additionalProperties: true, description: The body that would create an image.}
                sizes: {type: array, items: {type: integer}, description: The bytes of each image.}
      responses:
        '204': {description: Nothing speaks against it at present.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '413': {$ref: '#/components/responses/TooLarge'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/uploads/{upload}:
    parameters:
    - {name: upload, in: path, required: true, schema: {type: string}}
    get:
      operationId: getUpload
      tags: [Uploads]
      summary: Show an upload
      x-access: user
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Upload'}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: cancelUpload
      tags: [Uploads]
      summary: Cancel an upload
      description: After a 204 the upload gives its image no data. If it has made the image active already, the answer is 409.
      x-access: user
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/uploads/{upload}/pieces:
    parameters:
    - {name: upload, in: path, required: true, schema: {type: string}}
    get:
      operationId: listPieces
      tags: [Uploads]
      summary: List the pieces that have arrived
      x-access: user
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [pieces]
                properties:
                  pieces:
                    type: array
                    items:
                      type: object
                      required: [piece, sha256]
                      properties: {piece: {type: integer}, sha256: {type: string}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}
    put:
      operationId: putPiece
      tags: [Uploads]
      summary: Send a piece
      description: Pieces can go to any host in any order, and can be repeated.
      x-access: user
      parameters:
      - name: X-Tessera-Piece
        in: header
        required: true
        schema: {type: integer, minimum: 0}
      - name: X-Tessera-SHA256
        in: header
        description: A piece with another digest is refused.
        schema: {type: string}
      - name: X-Tessera-Data
        in: header
        description: The byte ranges that the body has, or none. The rest is zero. With records=SIZE, the body has the whole piece of SIZE bytes, compressed (docs/reference/api.md).
        schema: {type: string}
      requestBody: {required: true, content: {application/octet-stream: {}}}
      responses:
        '200':
          description: OK
          content:
            application/json: {schema: {type: object, required: [sha256], properties: {sha256: {type: string}}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/WrongFormat'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/uploads/{upload}/chunks:
    parameters:
    - {name: upload, in: path, required: true, schema: {type: string}}
    post:
      operationId: sendPieceChunks
      tags: [Uploads]
      summary: Ask which chunks of a piece the cluster lacks, or send them
      description: >-
        As sendImageChunks, with a manifest of this piece alone. The cluster keeps the chunks that it has or gets as long as the upload lasts. When none is missing,
        the piece is stored, and its digest is that of its manifest.
      parameters:
      - {name: piece, in: query, required: true, description: 'Its number, counting from 0.', schema: {type: integer}}
      - {name: X-Tessera-Encoding, in: header, schema: {type: string, enum: [chunks]}, description: The chunks behind the manifest are encoded (docs/formats.md).}
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/octet-stream: {}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/MissingChunks'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/uploads/{upload}/seal:
    parameters:
    - {name: upload, in: path, required: true, schema: {type: string}}
    post:
      operationId: sealUpload
      tags: [Uploads]
      summary: Finish an upload
      description: Poll it until it is no longer checking.
      x-access: user
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              properties: {digest: {type: string, description: The SHA-256 of the binary SHA-256s of all pieces.}}
      responses:
        '202':
          description: Accepted
          content: {application/json: {schema: {$ref: '#/components/schemas/Upload'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/stream:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}}
    post:
      operationId: startStream
      tags: [Uploads]
      summary: Begin a stream, which stands for one PUT of the image's data
      description: The grant is a secret of 64 hexadecimal digits that the caller chooses. The other calls need only that.
      x-access: user
      parameters:
      - {name: X-Tessera-Grant, in: header, required: true, schema: {type: string}}
      - {name: length, in: query, description: The Content-Length of the PUT., schema: {type: integer}}
      - {name: chunk_digests, in: query, description: As for an upload., schema: {type: boolean}}
      - name: attended
        in: query
        description: >-
          The sender has made the image for this stream, and renews the stream every 5 seconds. Each renewal then moves `expires_at`,
          and the image is deleted if the stream expires.
        schema: {type: boolean}
      - {name: X-OpenStack-Image-Size, in: header, schema: {type: integer}}
      - {name: X-Image-Meta-Store, in: header, schema: {type: string}}
      responses:
        '201':
          description: Created
          content:
            application/json:
              schema:
                type: object
                required: [id, piece_bytes, repeats]
                properties:
                  id: {type: string}
                  piece_bytes: {type: integer}
                  repeats: {type: boolean, description: The User-Agent is that of a client that repeats broken requests.}
                  accepts_records: {type: boolean, description: This host takes compressed pieces.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        default: {$ref: '#/components/responses/Failure'}
    put:
      operationId: putStreamPiece
      tags: [Uploads]
      summary: Send the next piece of a stream
      x-access: open
      security: []
      parameters:
      - {name: X-Tessera-Grant, in: header, required: true, schema: {type: string}}
      - {name: X-Tessera-Piece, in: header, required: true, schema: {type: integer, minimum: 0}}
      - {name: X-Tessera-Data, in: header, description: 'Only records=SIZE, as for putPiece.', schema: {type: string}}
      requestBody: {required: true, content: {application/octet-stream: {}}}
      responses:
        '200':
          description: OK
          content:
            application/json: {schema: {type: object, required: [sha256], properties: {sha256: {type: string}}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        '410': {description: The image was deleted.}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/WrongFormat'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: cancelStream
      tags: [Uploads]
      summary: Cancel a stream, if there is one
      x-access: open
      security: []
      parameters:
      - {name: X-Tessera-Grant, in: header, required: true, schema: {type: string}}
      - {name: cut, in: query, description: The client of the PUT left without an answer., schema: {type: boolean}}
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/stream/renew:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}}
    post:
      operationId: renewStream
      tags: [Uploads]
      summary: Keep a stream from expiring
      description: >-
        With `piece` and `size`, it also makes the stream long enough for that piece, so that the next one can be sent beside it.
      x-access: open
      security: []
      parameters:
      - {name: X-Tessera-Grant, in: header, required: true, schema: {type: string}}
      - {name: piece, in: query, description: The number of a piece., schema: {type: integer, minimum: 0}}
      - {name: size, in: query, description: Its plain bytes., schema: {type: integer, minimum: 1}}
      responses:
        '200':
          description: The piece is admitted.
          content:
            application/json: {schema: {type: object, required: [admitted], properties: {admitted: {type: boolean}}}}
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        '410': {description: The image was deleted.}
        '413': {$ref: '#/components/responses/TooLarge'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/images/{image}/stream/seal:
    parameters:
    - {name: image, in: path, required: true, schema: {type: string}}
    post:
      operationId: sealStream
      tags: [Uploads]
      summary: Finish a stream
      description: Repeat it until the state is complete. A failed check gives its error.
      x-access: open
      security: []
      parameters:
      - {name: X-Tessera-Grant, in: header, required: true, schema: {type: string}}
      - {name: size, in: query, required: true, schema: {type: integer}}
      - {name: digest, in: query, required: true, schema: {type: string}}
      responses:
        '202':
          description: Accepted
          content: {application/json: {schema: {$ref: '#/components/schemas/Upload'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '409': {$ref: '#/components/responses/Conflict'}
        '410': {description: The image was deleted.}
        '413': {$ref: '#/components/responses/TooLarge'}
        '415': {$ref: '#/components/responses/WrongFormat'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/events:
    get:
      operationId: listEvents
      tags: [Activity]
      summary: List events, newest first
      description: Callers other than administrators need a project, and see the events of its images.
      x-access: user
      parameters:
      - name: limit
        in: query
        description: The default is 100.
        schema: {type: integer, minimum: 1, maximum: 1000}
      - {name: marker, in: query, schema: {type: integer, minimum: 1}}
      - {name: since, in: query, schema: {type: string, format: date-time}}
      - {name: about, in: query, schema: {type: string, enum: [images, cluster]}}
      - name: image
        in: query
        description: List only the events of this image, and the warnings that name it. The image may be deleted.
        schema: {type: string, format: uuid}
      - name: after
        in: query
        description: List the events after this one, oldest first.
        schema: {type: integer, minimum: 0}
      - name: wait
        in: query
        description: With after, wait this many seconds for an event.
        schema: {type: integer, minimum: 0, maximum: 25}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [events, next]
                properties:
                  events: {type: array, items: {$ref: '#/components/schemas/Event'}}
                  next: {type: [integer, 'null']}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/jobs:
    get:
      operationId: listJobs
      tags: [Activity]
      summary: List jobs
      description: Callers other than administrators need a project, and see and change only its imports.
      x-access: user
      parameters:
      - name: all
        in: query
        description: Include jobs that ended in the last two days.
        schema: {type: boolean}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [jobs]
                properties: {jobs: {type: array, items: {$ref: '#/components/schemas/Job'}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/jobs/{job}:
    parameters:
    - name: job
      in: path
      required: true
      schema: {type: string}
      description: The id, or a unique prefix of the id of an import.
    get:
      operationId: getJob
      tags: [Activity]
      summary: Show a job
      x-access: user
      responses:
        '200': {description: OK, content: {application/json: {schema: {$ref: '#/components/schemas/Job'}}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}
    patch:
      operationId: pauseJob
      tags: [Activity]
      summary: Pause or resume a job
      description: Imports and repairs cannot be paused.
      x-access: user
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [paused]
              properties: {paused: {type: boolean}}
              additionalProperties: false
      responses:
        '204': {description: No content}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: cancelJob
      tags: [Activity]
      summary: Cancel a job
      x-access: user
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/rights:
    get:
      operationId: getRights
      tags: [Projects]
      summary: List what the caller may do, by the names of the policy file
      x-access: user
      parameters:
      - name: images
        in: query
        description: Up to 100 ids, separated by commas.
        schema: {type: string}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [rights, images]
                properties:
                  admin: {type: boolean, description: Whether the caller is an administrator. The rule context_is_admin can exclude a holder of the role.}
                  project: {type: string, description: 'The id of the caller''s project, or empty if the login has none.'}
                  rights: {type: array, items: {type: string}}
                  images: {type: object, additionalProperties: {type: array, items: {type: string}}}
                  members:
                    type: object
                    description: For each of these images whose visibility is shared, the number of its members that the caller sees.
                    additionalProperties: {type: integer}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/project-names:
    get:
      operationId: listProjectNames
      tags: [Projects]
      summary: List the names of an external Keystone's projects
      description: >
        Administrators get all projects, and other users those on which they have a role. The host asks Keystone with the caller's
        token, and then as its service user. What neither may read is left out. With the embedded identity service, the reply is 409.
      x-access: user
      parameters:
      - name: image
        in: query
        description: The id of a shared image that the caller sees. Only its owner is then listed.
        schema: {type: string}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [projects]
                properties:
                  projects:
                    type: array
                    items:
                      type: object
                      required: [id, name, domain_id]
                      properties: {id: {type: string}, name: {type: string}, domain_id: {type: string}, domain_name: {type: string}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/image-faults:
    get:
      operationId: listImageFaults
      tags: [Images]
      summary: List the images whose data is lost or unavailable, or whose last upload failed
      description: It names only images that the caller sees. Only an image's owner and administrators learn of a failed upload, for the newest 1,000 such images and as many hidden ones.
      x-access: user
      parameters:
      - name: image
        in: query
        description: Name only the image with this id.
        schema: {type: string}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [images, more_lost]
                properties:
                  images:
                    type: array
                    items:
                      type: object
                      required: [id, fault]
                      properties:
                        id: {type: string}
                        fault: {type: string, enum: [data_lost, upload_failed]}
                  more_lost:
                    type: boolean
                    description: The hosts have lost the data of more images than they can name.
                  unavailable:
                    type: array
                    description: The ids of the images that cannot be downloaded until hosts or disks are back.
                    items: {type: string}
                  more_unavailable:
                    type: boolean
                    description: The list has only the newest 20,000 such images, and as many hidden ones.
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/properties/check:
    post:
      operationId: checkProperties
      tags: [Images]
      summary: List the values of properties that Nova rejects
      description: It changes nothing. The command `tessera` warns of the same values.
      x-access: user
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [properties]
              properties:
                properties: {type: object, additionalProperties: {type: string}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [rejected]
                properties:
                  rejected:
                    type: array
                    items:
                      type: object
                      required: [property, value, accepted]
                      properties:
                        property: {type: string}
                        value: {type: string}
                        accepted: {type: string, description: 'What Nova takes instead, as text for people.'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/openrc:
    get:
      operationId: getOpenrc
      tags: [Projects]
      summary: Get an RC file without a password
      description: With an external Keystone, the reply is 409.
      x-access: user
      parameters:
      - {name: project, in: query, description: A name or an id., schema: {type: string}}
      - {name: user, in: query, description: 'A name or an id. For a caller who may look users up, the reply is 404 if nobody has the name, and 409 if it fits several.', schema: {type: string}}
      - name: interface
        in: query
        schema: {type: string, enum: [public, internal, admin]}
      - {name: format, in: query, schema: {type: string, enum: [json]}}
      - name: authority
        in: query
        description: On the local socket, whose certificates the file's user trusts. The file's URL then fits them.
        schema: {type: string, enum: [cluster, operator]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [openrc]
                properties:
                  openrc: {type: string}
                  installed_certificate:
                    description: Only if the installed certificate answers at the file's URL.
                    type: object
                    required: [url, pem]
                    properties:
                      url: {type: string}
                      pem: {type: string, description: The certificate and its chain.}
            text/plain: {}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/quota:
    get:
      operationId: getOwnQuota
      tags: [Projects]
      summary: Show the quota of the caller's project
      x-access: user
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [quota]
                properties: {quota: {$ref: '#/components/schemas/Quota'}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/quotas:
    get:
      operationId: listQuotas
      tags: [Projects]
      summary: List the quotas that are set
      parameters:
      - name: owners
        in: query
        description: With true, the list also has every other project that owns an image.
        schema: {type: boolean}
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [quotas]
                properties: {quotas: {type: array, items: {$ref: '#/components/schemas/Quota'}}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        default: {$ref: '#/components/responses/Failure'}

  /v1/quotas/{project}:
    parameters:
    - name: project
      in: path
      required: true
      schema: {type: string}
      description: A name, an id, or default for projects without limits of their own.
    get:
      operationId: getQuota
      tags: [Projects]
      summary: Show a quota
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [quota]
                properties: {quota: {$ref: '#/components/schemas/Quota'}}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}
    put:
      operationId: setQuota
      tags: [Projects]
      summary: Change limits
      description: Those that the body omits stay.
      x-access: admin
      security:
      - {token: [admin]}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [limits]
              properties: {limits: {$ref: '#/components/schemas/Limits'}}
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [quota]
                properties:
                  quota:
                    type: object
                    required: [project_id, own]
                    properties: {project_id: {type: string}, own: {$ref: '#/components/schemas/Limits'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '409': {$ref: '#/components/responses/Conflict'}
        default: {$ref: '#/components/responses/Failure'}
    delete:
      operationId: deleteQuota
      tags: [Projects]
      summary: Remove a project's own limits
      x-access: admin
      security:
      - {token: [admin]}
      responses:
        '204': {description: No content}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '403': {$ref: '#/components/responses/Forbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        default: {$ref: '#/components/responses/Failure'}

components:
  securitySchemes: {token: {type: apiKey, in: header, name: X-Auth-Token}}
  responses:
    BadRequest:
      description: A parameter or the body is invalid.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    Unauthorized:
      description: The token is missing or invalid.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    Forbidden:
      description: The caller lacks the right.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    NotFound:
      description: It does not exist, or is hidden from the caller.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    Conflict:
      description: The present state does not allow it.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    TooLarge:
      description: A limit is exceeded, or there is no room.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    WrongFormat:
      description: The data has the wrong format or encoding.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    BadRange:
      description: The range is outside the image.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
    Failure:
      description: Another error, such as 503 with Retry-After when there is no quorum.
      content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}
  schemas:
    ContinuedGenerations:
      type: object
      description: The earlier generations of which no change was lost, each with the last index of its log.
      additionalProperties: {type: integer}
    ProjectPair:
      type: object
      required: [source, source_project, reason]
      properties:
        source: {type: string, description: The source's id.}
        from: {type: string, description: Its URL.}
        source_project: {type: string}
        source_name: {type: string}
        source_domain: {type: string}
        project: {type: string, description: The partner here. A pair has either this or stand_in.}
        stand_in: {type: string, description: The id that its images and shares have here without a partner.}
        source_state: {type: string, description: 'It is `deleted` while the source has deleted the project, and its partner can read a mirrored image.'}
        reason: {type: string}
        version: {type: integer, description: A change must name the version that it replaces.}
    MergeBase:
      type: object
      required: [source, image]
      properties:
        id: {type: string}
        source: {type: string}
        image: {type: object, additionalProperties: true, description: The image's metadata with its status and members.}
        promoted: {type: boolean, description: It is the state of a copy at its promotion.}
        remove_members: {type: array, items: {type: string}, description: 'Only in a request: members to remove, even while the image is not shared.'}
        at: {type: integer, description: Microseconds since 1970.}
    MirrorSource:
      type: object
      required: [tags, delay_ms, returning, promoted_at, handed_back]
      properties:
        tags: {type: [array, 'null'], items: {type: string}, description: Empty if the runs select all images.}
        delay_ms: {type: integer}
        returning: {type: boolean, description: 'A way back from that cluster has run within a day, and has not ended.'}
        promoted_at: {type: [integer, 'null'], description: 'When the last promotion began, in microseconds since 1970.'}
        handed_back: {type: boolean, description: That promotion ended a way back.}
        failed_over: {type: boolean, description: 'It did not, and no run has read that cluster since.'}
    MirrorMark:
      type: object
      required: [id, name, status, cluster, promoted, generation, from, whole, gone, gone_ms]
      properties:
        id: {type: string}
        name: {type: [string, 'null']}
        owner: {type: [string, 'null']}
        visibility: {type: string}
        os_hidden: {type: boolean}
        status: {type: string}
        cluster: {type: string, description: The source's id.}
        promoted: {type: boolean}
        generation: {type: [string, 'null'], description: The generation in which the source last showed the image.}
        from: {type: [string, 'null']}
        whole: {type: boolean, description: Its data was compared with the source's checksums.}
        gone: {enum: [pending, deleted, null]}
        gone_ms: {type: integer, description: How long this cluster has known of the deletion.}
    Caches:
      type: object
      required: [caches]
      properties: {caches: {type: array, items: {$ref: '#/components/schemas/Cache'}}}
    Cache:
      type: object
      required: [id, name, zone, address, version, state, bytes, limit_bytes, images, joined_at, last_seen, troubles]
      properties:
        id: {type: integer}
        name: {type: string}
        zone: {type: string}
        address: {type: string}
        version: {type: string}
        state: {type: string, enum: [up, down, unknown, removed]}
        bytes: {type: integer}
        limit_bytes: {type: integer}
        images: {type: integer}
        joined_at: {type: string}
        last_seen: {type: [string, 'null']}
        last_seen_s: {type: [integer, 'null']}
        troubles:
          type: array
          items: {type: object, required: [code, message], properties: {code: {type: string}, message: {type: string}}}
    CacheOrders:
      type: object
      required: [orders]
      properties: {orders: {type: array, items: {$ref: '#/components/schemas/CacheOrder'}}}
    CacheOrder:
      type: object
      required: [id, created_at, images, done, running, failed]
      properties:
        id: {type: string}
        image: {type: string}
        image_name: {type: string, description: Present if the order follows this name.}
        tag: {type: string}
        'on': {type: array, items: {type: string}}
        zone: {type: string}
        all: {type: boolean}
        created_at: {type: string}
        images:
          type: array
          items:
            type: object
            required: [id, name, size, visibility]
            properties:
              id: {type: string}
              name: {type: [string, 'null']}
              size: {type: integer}
              visibility: {type: string}
        truncated_at:
          type: integer
          description: Present if the order omits images with its tag. It covers the newest public ones up to this number, and as many of its project.
        done: {type: integer}
        running: {type: integer}
        failed: {type: integer}
        caches:
          type: array
          description: A list of orders leaves this out.
          items:
            type: object
            required: [name, state, bytes]
            properties:
              name: {type: string}
              state: {type: string, enum: [done, running, failed]}
              bytes: {type: integer}
              reason: {type: string}
              report_age_ms: {type: integer, description: The age of the cache's report from which the state follows.}
    AdminEndpoint:
      type: object
      required: [host, host_id, epoch, address, reason, granted_at]
      properties:
        host: {type: [string, 'null']}
        host_id: {type: integer}
        epoch: {type: integer}
        address: {type: string}
        reason: {type: string}
        url: {type: string}
        host_url: {type: string}
        host_state: {type: string}
        granted_at: {type: integer, description: In microseconds since 1970.}
    AuthorityChange:
      type: [object, 'null']
      required: [step, since, waits_for, away]
      properties:
        step: {type: string, enum: [trust, issue, away]}
        since: {type: [string, 'null'], format: date-time}
        waits_for: {type: array, items: {type: string}}
        away: {type: array, items: {type: string}}
    CatalogChange:
      type: object
      required: [region, done, notes]
      properties:
        region: {type: string}
        service_id: {type: string}
        image_cluster_service_id: {type: string}
        endpoints:
          type: object
          additionalProperties:
            type: object
            required: [id, url]
            properties: {id: {type: string}, url: {type: string}}
        done: {type: array, items: {type: string}}
        notes: {type: array, items: {type: string}}
        warnings: {type: array, items: {type: string}}
    CatalogRequest:
      type: object
      properties:
        region: {type: string}
        public_url: {type: string}
        internal_url: {type: string}
        admin_url: {type: string}
    Certificates:
      type: object
      required: [authorities, certificates, change]
      properties:
        authorities:
          type: array
          items:
            type: object
            required: [state, pem]
            properties:
              state: {type: string, enum: [current, next, old]}
              pem: {type: string}
              subject: {type: string}
              issuer: {type: string}
              fingerprint: {type: string}
              names: {type: array, items: {type: string}}
              from: {type: string, format: date-time}
              until: {type: string, format: date-time}
              days_left: {type: integer}
              due: {type: boolean, description: It is time to renew it.}
        certificates:
          type: array
          items:
            type: object
            required: [host, state, for, host_id]
            properties:
              host: {type: string}
              state: {type: string}
              for: {type: string}
              host_id: {type: integer}
              authority: {type: [string, 'null']}
              subject: {type: string}
              issuer: {type: string}
              fingerprint: {type: string}
              names: {type: array, items: {type: string}}
              from: {type: string, format: date-time}
              until: {type: string, format: date-time}
              days_left: {type: integer}
              due: {type: boolean, description: It is time to renew it.}
        change: {$ref: '#/components/schemas/AuthorityChange'}
        installed:
          type: object
          required: [certificate, waits_for, away, overridden_by]
          properties:
            certificate: {$ref: '#/components/schemas/InstalledCertificate'}
            waits_for: {type: array, items: {type: string}, description: Running hosts that have not followed the last change.}
            away: {type: array, items: {type: string}, description: The same for hosts that are down.}
            overridden_by: {type: array, items: {type: string}, description: Hosts with an `api_cert_file`.}
    InstalledCertificate:
      type: [object, 'null']
      properties:
        subject: {type: string}
        issuer: {type: string}
        chain_issuer: {type: string, description: 'The issuer of the last certificate of the chain, unless that is a root.'}
        warning: {type: string, description: 'Why clients that verify strictly refuse it. In a dry run, also why others may.'}
        fingerprint: {type: string}
        names: {type: array, items: {type: string}}
        from: {type: string, format: date-time}
        until: {type: string, format: date-time}
        days_left: {type: integer}
        due: {type: boolean, description: It is time to renew it.}
    Disk:
      type: object
      required: [path, state, id]
      properties:
        path: {type: string}
        state: {type: string}
        id: {type: [string, 'null']}
        cause: {type: [string, 'null']}
        usable: {type: boolean}
        drain: {type: boolean}
        takes_chunks: {type: boolean}
        total_bytes: {type: integer, description: -1 means unknown.}
        free_bytes: {type: integer, description: -1 means unknown.}
        used_bytes: {type: integer, description: -1 means unknown.}
        trash_bytes: {type: integer, description: A part of free_bytes. -1 means unknown.}
        chunks: {type: integer}
        errors: {type: integer}
        scrubbed_bytes: {type: integer}
        refetch_in_seconds: {type: integer}
        obstacle: {type: string, enum: [permission, open-files, inodes, quota, swapped]}
        denied: {type: string, description: 'With `permission`, a file that the service may not use.'}
        user: {type: string, description: 'With `permission`, the UID:GID of the service.'}
        scrub_percent: {type: integer}
    Disks:
      type: object
      required: [cluster_id, host_id, host, volumes_wanted, uid, gid, disks]
      properties:
        cluster_id: {type: string}
        host_id: {type: integer}
        host: {type: [string, 'null']}
        volumes_wanted: {type: boolean}
        uid: {type: integer, description: The daemon runs with this id.}
        gid: {type: integer, description: The daemon runs with this id.}
        disks: {type: array, items: {$ref: '#/components/schemas/Disk'}}
    Drain:
      type: object
      required: [host, drain, paused, checking, empty, majority, address, may_stop, may_remove, images_left, bytes_left, copies, bytes, room_bytes,
        images_without_room, replicas, replicas_then, images_incomplete, waits_for, unanswered_hosts, incomplete_images, unconfirmed_images]
      properties:
        host: {type: string}
        drain: {type: boolean}
        paused: {type: boolean}
        checking: {type: boolean}
        empty: {type: boolean}
        majority: {type: boolean}
        address: {type: boolean}
        may_stop: {type: boolean}
        unfit: {type: [string, 'null'], description: Why the hosts that would be left serve clients worse. It forbids the stop.}
        may_remove: {type: boolean}
        waits_for_transfers: {type: boolean, description: The host keeps the virtual IP until its transfers have ended. It is not `empty` before that.}
        images_left: {type: integer}
        bytes_left: {type: integer}
        copies: {type: integer}
        bytes: {type: integer}
        room_bytes: {type: integer}
        images_without_room: {type: integer}
        missing_room:
          type: array
          description: The hosts on which those images would fit with at most so many more bytes of room.
          items:
            type: object
            properties:
              host: {type: string}
              bytes: {type: integer}
        replicas: {type: integer}
        replicas_then: {type: integer}
        images_incomplete: {type: integer}
        waits_for: {type: array, items: {type: string}}
        unanswered_hosts: {type: array, items: {type: string}}
        incomplete_images: {type: array, items: {type: string}}
        unconfirmed_images: {type: array, items: {type: string}}
        orphans: {type: integer}
        orphan_bytes: {type: integer}
        orphans_unknown: {type: boolean}
        orphan_chunks: {type: integer}
        uploads: {type: integer, description: Unfinished uploads of which no other host has some piece.}
        upload_images: {type: array, items: {type: string}}
        failed_disks: {type: array, items: {type: string}}
        unseen_images: {type: array, items: {type: string}, description: Images whose only copy may be on a failed disk.}
    Error:
      type: object
      required: [error]
      properties:
        error:
          type: object
          required: [code, title, message]
          properties:
            code: {type: integer}
            title: {type: string}
            message: {type: string}
            reason:
              type: string
              description: >-
                Programs read this, and never the message. Most errors have none, and later versions may add more.
                no_room (413) may pass, and limit (413) stays until somebody acts.
                After no_leader and checking (503) nothing was changed, and the request may be repeated.
                unknown_request (404) means that this version has no such route.
                no_cluster and new_host (503) come from a host that is in no cluster; new_host has found no data either.
                job_canceled (409) refuses a request that belongs to a canceled job.
                upload_exists (409) has the upload's id in `id`. piece_checksum (400) means that a piece arrived damaged.
                ova, disk_choice, vmdk_part, incomplete, withdrawn, unsafe and wrong_format (415) say why an image's data is refused.
                disk_choice means that another disk of the archive must be named.
              enum: [no_room, limit, no_leader, checking, unknown_request, no_cluster, new_host, job_canceled,
                     upload_exists, piece_checksum, ova, disk_choice, vmdk_part, incomplete, withdrawn, unsafe, wrong_format]
            id: {type: string, description: What the reason refers to.}
    Event:
      type: object
      required: [id, at, kind, text, object, user, user_id, project, project_id, request_id, host]
      properties:
        id: {type: integer}
        at: {type: string, format: date-time}
        kind: {type: string, description: reference/events.md lists the kinds.}
        text: {type: string}
        object:
          type: [object, 'null']
          required: [type]
          properties: {type: {type: string}, id: {type: [string, 'null']}, name: {type: [string, 'null']}}
        user: {type: [string, 'null']}
        user_id: {type: [string, 'null']}
        project: {type: [string, 'null']}
        project_id: {type: [string, 'null']}
        request_id: {type: [string, 'null']}
        host: {type: [string, 'null']}
        user_domain: {type: [string, 'null'], description: 'The name of the user''s domain, unless that is the default one.'}
        actor: {type: [string, 'null'], description: 'Who acted: USER, USER@DOMAIN, or the host on which the command ran without a login.'}
        changed: {type: array, items: {type: string}, description: The fields that image.updated is about.}
        old: {$ref: '#/components/schemas/EventValues'}
        new: {$ref: '#/components/schemas/EventValues'}
        version:
          type: string
          enum: [published, replaced, restored, withdrawn]
          description: What image.updated has done to this version. A rollback withdraws one version, and restores another.
        images: {type: array, items: {type: string}, description: As in the warning of warning.raised.}
        disk: {type: string, description: As in the warning of warning.raised.}
        reason: {type: string, description: As in the warning of warning.raised.}
        copy_of: {type: string, description: 'In image.uploaded of a copy: the id of its original, if the caller may see that image.'}
        detail: {type: string, description: 'Why an upload has failed, or as in the warning of warning.raised.'}
    EventValues:
      type: object
      description: Those of these fields of an image that have changed. Only administrators get the former owner, and the former name if the owner has changed too.
      properties:
        name: {type: [string, 'null']}
        visibility: {type: string}
        os_hidden: {type: boolean}
        owner: {type: [string, 'null']}
        owner_name: {type: string}
    Host:
      type: object
      required: [id, raft_id, name, state, raft_role, zone, version, api_url, peer_address, raft_address, roles, leader]
      properties:
        id: {type: integer}
        raft_id: {type: integer}
        incarnation: {type: integer}
        name: {type: string}
        state: {type: string}
        raft_role: {type: string}
        zone: {type: [string, 'null']}
        version: {type: [string, 'null']}
        api_url: {type: [string, 'null']}
        peer_address: {type: [string, 'null']}
        raft_address: {type: [string, 'null']}
        roles: {type: array, items: {type: string, enum: [image, witness]}}
        former: {type: array, items: {type: string}, description: Earlier names.}
        leader: {type: boolean}
        drain: {type: boolean}
        drain_paused: {type: boolean}
        skipped: {type: boolean, description: "No other host can send to it, so uploads do without it."}
        maintenance: {type: boolean}
        joined_at: {type: string, format: date-time}
        state_since: {type: string, format: date-time}
        last_answer: {type: string, format: date-time, description: "When a host that is not up has last answered the host that replies. Without a quorum it is marked down only later."}
        drain_since: {type: string, format: date-time}
        maintenance_since: {type: string, format: date-time}
        drain_by: {type: [string, 'null']}
        drain_bytes: {type: integer}
        log_index: {type: integer}
        available_bytes: {type: integer, description: -1 means unknown.}
        total_bytes: {type: integer, description: -1 means unknown.}
        disks: {type: array, items: {$ref: '#/components/schemas/Disk'}}
        report: {$ref: '#/components/schemas/Report'}
    Backlog:
      type: object
      required: [at_rest, applied, backlog]
      properties:
        at_rest: {type: boolean}
        applied: {type: integer, description: The highest index of the log that a host has applied.}
        backlog:
          type: array
          description: What is pending. It is empty exactly if the cluster is at rest.
          items:
            type: object
            required: [host, work, text]
            properties:
              host: {type: string}
              work:
                type: string
                description: >-
                  One of answer, version, quorum, log, report, state, members, placement, disk, repair, retry, check, drop, upload, index,
                  collection and disks. Later releases may add others.
              text: {type: string, description: The rest of a sentence that begins with the host's name.}
    Job:
      type: object
      required: [id, kind, state, subject, host, by, message, bytes_done, bytes_total, bytes_per_second, seconds_left, images_left, began_at,
        ended_at]
      properties:
        id: {type: string}
        kind: {type: string}
        state: {type: string}
        image_id: {type: string}
        subject: {type: [string, 'null']}
        host: {type: [string, 'null']}
        by: {type: [string, 'null']}
        message: {type: [string, 'null']}
        bytes_done: {type: [integer, 'null']}
        bytes_total: {type: [integer, 'null']}
        bytes_per_second: {type: [integer, 'null']}
        seconds_left: {type: [integer, 'null']}
        images_left: {type: [integer, 'null']}
        began_at: {type: [string, 'null'], format: date-time}
        ended_at: {type: [string, 'null'], format: date-time}
    Limits:
      type: object
      properties:
        image_size_total: {type: [integer, 'null'], minimum: -1, description: In MiB.}
        image_stage_total: {type: [integer, 'null'], minimum: -1, description: In MiB.}
        image_count_total: {type: [integer, 'null'], minimum: -1}
        image_count_uploading: {type: [integer, 'null'], minimum: -1}
        user_storage_quota: {type: [integer, 'null'], minimum: -1, description: In bytes.}
      description: -1 means unlimited. In a request, null removes a limit.
    Link:
      type: object
      required: [id, image, file_name, user, user_name, project, created_at, expires_at, ends_with_login]
      properties:
        id: {type: string}
        image: {type: string}
        file_name: {type: string}
        user: {type: [string, 'null'], description: "Null for the local socket, and for a user of another project unless the caller is an administrator."}
        user_name: {type: [string, 'null']}
        project: {type: [string, 'null']}
        created_at: {type: string, format: date-time}
        expires_at: {type: string, format: date-time}
        ends_with_login: {type: boolean}
        works: {type: [boolean, 'null'], description: Whether a download by it is allowed at present. Null if Keystone has not answered in time.}
        url: {type: string, description: Only the reply to the creation has it.}
        path: {type: string, description: Only the reply to the creation has it.}
    Loss:
      type: object
      required: [ok, majority, address, images_unavailable, images_at_risk, text]
      properties:
        ok: {type: boolean}
        majority: {type: boolean, description: The quorum would remain.}
        address: {type: boolean, description: The virtual IP would remain.}
        images_unavailable: {type: integer}
        images_at_risk: {type: integer, description: These images would be left on one host.}
        text: {type: [string, 'null']}
    Quota:
      type: object
      required: [project_id, own, limits]
      properties:
        project_id: {type: string}
        own: {$ref: '#/components/schemas/Limits'}
        limits: {$ref: '#/components/schemas/Limits', description: 'The limits in force, including defaults.'}
        usage:
          type: object
          required: [size_bytes, stage_bytes, images, uploading]
          properties:
            size_bytes: {type: integer}
            stage_bytes: {type: integer}
            images: {type: integer}
            uploading: {type: integer}
    MissingChunks:
      type: object
      description: The numbers of the manifest's chunks that no running host has. A chunk that is listed several times needs to be sent once.
      required: [missing]
      properties:
        missing: {$ref: '#/components/schemas/Ranges'}
    Ranges:
      type: array
      items: {type: array, items: {type: integer}}
      description: Pairs of the first and the last piece.
    Replica:
      type: object
      required: [host, state]
      properties:
        host: {type: [string, 'null']}
        state: {type: string}
        host_id: {type: integer}
        placed: {type: boolean}
        damaged: {type: boolean}
        host_state: {type: string, description: 'The state of the host, unless it is up. `state` then says what the host had before.'}
        unavailable: {type: string, description: 'Why the host cannot tell whether it has the replica.'}
    Report:
      type: object
      properties:
        can:
          type: object
          description: What the host can do at present.
          properties:
            commit: {type: boolean, description: It can write its log and metadata.}
            store: {type: boolean, description: Its disks do not keep it from taking new image data.}
            serve: {type: boolean, description: It can read its replicas.}
        version: {type: string}
        system_disk_hangs: {type: boolean, description: A write to data_dir has failed or has not returned in time.}
        disk_in_doubt: {type: boolean, description: A disk has kept its probe waiting for two seconds.}
        backup_timer: {type: boolean, description: The packaged timer of the nightly backup is set up on the host.}
        made_ms: {type: integer, description: 'When the report was made, on a clock of that host that only orders its reports.'}
        total_bytes: {type: integer}
        available_bytes: {type: integer}
        chunks: {type: integer}
        manifests: {type: integer}
        bad_chunks: {type: integer}
        applied: {type: integer}
        damaged_records: {type: integer}
        replicas_present: {type: integer}
        replicas_missing: {type: integer}
        replicas_moving: {type: integer, description: Those of the missing replicas that only move here from another host.}
        replicas_no_room: {type: integer}
        missing_room_bytes: {type: integer, description: How much more room those replicas need at most.}
        has_packed: {type: boolean, description: The host has stored compressed chunks.}
        has_plain: {type: boolean, description: "Compression was turned on since the host started, and it had chunks from before."}
        refused_replicas:
          type: array
          description: Some of the replicas that the host has no room for. Each needs between `low` and `high` bytes.
          items:
            type: object
            properties:
              manifest: {type: string}
              low: {type: integer}
              high: {type: integer}
              at_line: {type: boolean, description: Only the room before the near-full line counts.}
              plain: {type: boolean, description: The host did not compress when it found that out.}
        data_lost: {type: integer}
        fences: {type: boolean, description: It has a fence_hook.}
        fence_error: {type: string, description: Why it cannot fence now.}
        sync_ms: {type: integer}
        map_used: {type: integer}
        map_bytes: {type: integer}
        bytes_in: {type: integer}
        bytes_out: {type: integer}
        scrub:
          type: object
          properties:
            now: {$ref: '#/components/schemas/ScrubPass'}
            last: {$ref: '#/components/schemas/ScrubPass'}
            next_at: {type: [string, 'null'], format: date-time}
            paused: {type: boolean}
            asked: {type: boolean}
      description: The last report of a host. Its further fields belong to the protocol between hosts.
      additionalProperties: true
    Reset:
      type: object
      required: [data_dir, folder, needed]
      properties:
        data_dir: {type: [string, 'null']}
        folder: {type: [string, 'null']}
        needed: {type: boolean}
    Restored:
      type: object
      required: [cluster_id, host, made_at_us, images, with_data, drill, notes]
      properties:
        cluster_id: {type: string}
        host: {type: string}
        made_at_us: {type: integer}
        images: {type: integer}
        with_data: {type: integer}
        drill: {type: boolean}
        notes: {type: array, items: {type: string}}
        admin_password: {type: string, description: It is new if the backup had no secrets.}
    ScrubPass:
      type: object
      required: [objects, bytes, bad, gone]
      properties:
        begun_at: {type: [string, 'null'], format: date-time}
        ended_at: {type: [string, 'null'], format: date-time}
        objects: {type: integer}
        bytes: {type: integer}
        bad: {type: integer}
        gone: {type: integer}
        percent: {type: integer}
    Statement:
      type: object
      required: [statement, mac]
      properties: {statement: {type: string, description: A JSON text (formats.md).}, mac: {type: string}}
    Status:
      type: object
      required: [answered_by, leader, health, ready, term, applied, committed, snapshot, stale_seconds, warnings, hosts, admin_endpoint, authority_change,
        generation, tolerance]
      properties:
        cluster_id: {type: string}
        name: {type: string}
        answered_by: {type: [string, 'null']}
        leader: {type: [string, 'null']}
        health: {type: string, enum: [OK, WARNING, ERROR]}
        service:
          type: object
          description: What a client would get now, as this host sees it.
          required: [login, download, upload, address]
          properties:
            login: {$ref: '#/components/schemas/Answer'}
            download: {$ref: '#/components/schemas/Answer'}
            upload: {$ref: '#/components/schemas/Answer'}
            address: {$ref: '#/components/schemas/Answer'}
        capacity: {$ref: '#/components/schemas/Capacity'}
        ready: {type: boolean}
        term: {type: integer}
        applied: {type: integer}
        committed: {type: integer}
        snapshot: {type: integer}
        stale_seconds:
          type: integer
          description: The time since this host last had a quorum, or -1 if it never had one.
        warnings: {type: array, items: {$ref: '#/components/schemas/Warning'}}
        notes: {type: array, items: {$ref: '#/components/schemas/Warning'}}
        ceph:
          type: object
          description: Only with the setting ceph_pool. The numbers are what `tessera ceph sync` has last reported.
          required: [pool]
          properties:
            pool: {type: string}
          additionalProperties: {type: integer}
        setup:
          type: array
          description: The checklist of a safe setup. It does not change the health, and is empty while the host cannot read its records.
          items:
            type: object
            required: [item, done, text, command]
            properties:
              item: {type: string, enum: [address, failover, backup, undelete]}
              done: {type: boolean}
              text: {type: string}
              command: {type: string, description: The next step for an open item. Empty if it is done.}
              interrupted: {type: boolean, description: The item is open only while a host is down.}
        image_data:
          type: [object, 'null']
          description: Sums over all images with data. Data that images share counts for each. It is null until the host has added them up.
          required: [bytes, stored_bytes]
          properties:
            bytes: {type: integer, description: Their size.}
            stored_bytes: {type: integer, description: 'The room that one replica of each takes, compressed and without zeros.'}
            taken_bytes: {type: integer, description: 'About the same room, with each chunk counted once.'}
            taken_estimated: {type: boolean, description: 'It is present while the host has no count, so that `taken_bytes` is a rough estimate from the records.'}
            taken_by_host: {type: object, description: As in getSpace., additionalProperties: {type: [integer, 'null']}}
            sharing_images: {type: integer, description: How many images share blocks.}
        deleted_images:
          type: [object, 'null']
          description: The images that can still be undeleted. Their size counts once, whatever their replicas take.
          properties:
            count: {type: integer}
            bytes: {type: integer}
            delete_delay: {type: integer, description: The setting in seconds.}
        hosts: {type: array, items: {$ref: '#/components/schemas/Host'}}
        admin_endpoint: {anyOf: [{$ref: '#/components/schemas/AdminEndpoint'}, {type: 'null'}]}
        authority_change: {$ref: '#/components/schemas/AuthorityChange'}
        generation:
          type: [object, 'null']
          required: [id, parent, index, cause, at, drill]
          properties:
            id: {type: string}
            parent: {type: [string, 'null']}
            index: {type: integer}
            cause: {type: string, enum: [restore, recovery]}
            at: {type: string, format: date-time}
            drill: {type: boolean}
        tolerance: {$ref: '#/components/schemas/Tolerance'}
        runs:
          type: array
          items:
            type: object
            required: [id, kind, subject, every_seconds, ended_at, good_at, age_seconds, due_at, error, overdue, facts]
            properties:
              id: {type: string}
              kind: {type: string}
              subject: {type: string}
              every_seconds: {type: [integer, 'null']}
              ended_at: {type: [string, 'null'], format: date-time}
              good_at: {type: [string, 'null'], format: date-time, description: When the last good run began.}
              age_seconds: {type: [integer, 'null']}
              due_at: {type: [string, 'null'], format: date-time}
              error: {type: [string, 'null']}
              overdue: {type: boolean}
              facts: {type: object, additionalProperties: {type: integer}}
              unprotected: {type: array, items: {$ref: '#/components/schemas/Unprotected'}}
              unprotected_images: {type: [integer, 'null'], description: Their sum. It is null if no run has counted them.}
    Unprotected:
      type: object
      description: The images that have no current copy for one reason.
      required: [reason, images, why]
      properties:
        reason: {type: string, pattern: '^[a-z_]{1,32}$'}
        images: {type: integer, minimum: 0}
        why: {type: string, maxLength: 255}
        expected: {type: boolean, description: The status does not warn of these.}
    StopCheck:
      type: object
      required: [ok, majority, address, host, unavailable_image, hosts, separate_hosts, not_counted_on, unanswered_hosts, unavailable_images,
        images, images_unavailable, images_at_risk]
      properties:
        ok: {type: boolean}
        majority: {type: boolean}
        address: {type: boolean}
        host: {type: [string, 'null']}
        unavailable_image: {type: [string, 'null']}
        hosts: {type: array, items: {type: string}}
        separate_hosts: {type: array, items: {type: string}}
        stopping_hosts: {type: array, items: {type: string}, description: Other hosts that wait for their transfers and then stop.}
        imports_starting_again: {type: array, items: {type: string}, description: Images whose imports would start again from the beginning. That does not forbid the stop.}
        imports_failing: {type: array, items: {type: string}, description: "Images whose imports would fail, such as copies. That does not forbid the stop."}
        transfers_running: {type: integer}
        transfers_unknown: {type: array, items: {type: string}, description: Hosts that did not list their transfers.}
        transfers:
          type: array
          description: The oldest 100 downloads and uploads of each host.
          items:
            type: object
            required: [host, kind, image, client, virtual_ip, seconds]
            properties:
              host: {type: string}
              kind: {type: string, enum: [download, upload]}
              image: {type: [string, 'null']}
              client: {type: string}
              virtual_ip: {type: boolean}
              seconds: {type: integer}
        not_counted_on: {type: array, items: {type: string}}
        deaf_hosts: {type: array, items: {type: string}, description: "Hosts that run, but that a blocked consensus port keeps from voting."}
        unfit: {type: [string, 'null'], description: Why the hosts that would be left serve clients worse. It forbids the stop.}
        too_few_copies: {type: boolean, description: "`strict_write_replicas` would refuse uploads. That does not forbid the stop."}
        hung_hosts: {type: array, items: {type: string}, description: "Voters whose system disks hang."}
        unanswered_hosts: {type: array, items: {type: string}}
        unavailable_images: {type: array, items: {type: string}}
        images: {type: integer}
        images_unavailable: {type: integer}
        images_at_risk: {type: integer}
        orphans: {type: integer}
        orphan_bytes: {type: integer}
        orphans_unknown: {type: boolean}
        orphan_chunks: {type: integer}
        uploads: {type: integer, description: Unfinished uploads of which no other host has some piece.}
        upload_images: {type: array, items: {type: string}}
        failed_disks: {type: array, items: {type: string}}
        unseen_images: {type: array, items: {type: string}, description: Images whose only copy may be on a failed disk.}
    Tolerance:
      type: object
      required: [voters, voters_up, any_host, any_zone, images, hosts, zones]
      properties:
        voters: {type: integer}
        voters_up: {type: integer}
        any_host: {type: [boolean, 'null']}
        any_zone: {type: [boolean, 'null']}
        images:
          type: [object, 'null']
          required: [total, unavailable, incomplete, few_replicas, few_zones]
          properties:
            total: {type: integer}
            unavailable: {type: integer}
            incomplete: {type: integer}
            few_replicas: {type: integer}
            few_zones: {type: integer}
            degraded: {type: integer, description: Images with fewer whole replicas on hosts that serve than they should have.}
        hosts:
          type: array
          items:
            type: object
            required: [host, stop, crash]
            properties:
              host: {type: string}
              stop: {$ref: '#/components/schemas/Loss'}
              crash: {$ref: '#/components/schemas/Loss'}
        zones:
          type: array
          items:
            type: object
            required: [zone, crash]
            properties: {zone: {type: string}, crash: {$ref: '#/components/schemas/Loss'}}
      description: What the cluster can lose now.
    Upload:
      type: object
      required: [id, state]
      properties:
        id: {type: string}
        state: {type: string, enum: [uploading, checking, complete, failed]}
        image: {type: string}
        size: {type: integer}
        piece_bytes: {type: integer}
        piece_count: {type: integer}
        bytes_checked: {type: integer}
        queue_moves: {type: boolean, description: 'In the state checking: its host has just checked data of this upload or of another one.'}
        accepts_records: {type: boolean, description: This host takes compressed pieces.}
        error: {type: [string, 'null']}
        error_reason: {type: [string, 'null']}
        fingerprint: {type: [string, 'null']}
        stage: {type: boolean}
        attended: {type: boolean, description: Only a stream has it. See startStream.}
        by_manifest: {type: boolean, description: It was begun by startUploadByManifest.}
        digest: {type: [string, 'null']}
        digest_chunk_bytes: {type: integer, description: The digest of a piece is made of those of its chunks of this size.}
        error_status: {type: [integer, 'null']}
        created_at: {type: string, format: date-time}
        expires_at: {type: string, format: date-time}
        hosts: {type: array, items: {type: string}, description: The URLs that accept pieces.}
        pieces: {type: object, additionalProperties: {$ref: '#/components/schemas/Ranges'}}
        missing: {$ref: '#/components/schemas/Ranges'}
      description: A caller who may not read the image gets only id and state from the seal.
    CephEntry:
      type: object
      required: [version, state]
      properties:
        id: {type: string}
        version: {type: integer}
        state: {type: string, enum: [posted, writing, ready, failed]}
        pool: {type: string}
        former_pools: {type: object, additionalProperties: {type: boolean}, description: The keys are the pools that the entry had before.}
        setting: {type: [string, 'null'], description: 'In a request, the ceph_pool for which the work was done. Another one gets 409.'}
        moved: {type: boolean, description: 'In a request, the posted snapshot is now in the pool of the setting.'}
        sha512: {type: string, description: The SHA-512 that the command has computed of the copy.}
        rbd_id: {type: string, description: Ceph's id of the RBD image. A name with another id is not the copy.}
        temp: {type: string, description: The temporary name that is being filled.}
        error: {type: string}
        refused: {type: boolean, description: 'The error is a refusal of the upload, which the image''s users may read.'}
        missing: {type: boolean, description: The pool no longer has the snapshot that was posted.}
        image: {type: string, enum: [present, kept, deleted, unknown], description: Only a deleted image's copy is removed.}
        proven: {type: boolean, description: 'If false, the snapshot was posted under a chosen id, and is neither read nor removed.'}
        inherited: {type: boolean, description: 'It was written before the last restore, so nothing is removed for it.'}
    Answer:
      type: object
      required: [answer, reason]
      properties:
        answer: {type: string, enum: ['yes', partly, 'no']}
        reason: {type: string}
    Capacity:
      type: [object, 'null']
      description: The size of the images that the hosts can hold with this many replicas. It is null until a host reports its space.
      required: [total_bytes, free_bytes, replicas]
      properties:
        total_bytes: {type: integer}
        free_bytes: {type: integer}
        replicas: {type: integer}
    Warning:
      type: object
      required: [code, text]
      properties:
        code: {type: string, description: reference/warnings.md lists the codes.}
        text: {type: string}
        remedy: {type: string}
        host: {type: string, description: The name of the host that the warning is about.}
        disk: {type: string, description: The path of that host's disk.}
        reason: {type: string, description: Tells the causes of one code apart. reference/warnings.md lists the reasons.}
        detail: {type: string, description: The cause in the words of whoever found it.}
        separate_host: {type: string}
        other_serves: {type: boolean, description: 'On a superseded host: whether the side that took over has just said that it works.'}
        hosts: {type: array, items: {type: string}, description: The hosts that a warning about the whole cluster concerns.}
        seen_by: {type: string, description: 'The host that answers, if it is cut off and the warning only says what it sees of the others.'}
        causes:
          type: array
          description: The warnings that explain this one. They stand before it in the list.
          items:
            type: object
            required: [code]
            properties: {code: {type: string}, host: {type: string}}
        advice_dropped: {type: boolean, description: 'The causes make the usual advice wrong, so the remedy lacks it.'}
        severity: {type: string, enum: [ok, warning, error]}
        count: {type: integer}
        images: {type: array, items: {type: string}}
