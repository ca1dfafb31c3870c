resourceGroups:
  images:
    location: south
    tags:
      team: platform
    assignments:
      admins: [Contributor]
    locks:
      keep: {}
encryptionSets:
  images/vault:
    location: south
    key: golden
    autoRotate: true
    tags:
      tier: "1"
    assignments:
      ci: [Reader]
  plain:
    location: north
principals:
  admins:
    kind: Group
    issuer: corp
    subject: platform-admins
  alice@example.org:
    kind: User
    displayName: Alice Example
    groups: [admins]
  bob:
    kind: User
    issuer: corp
    subject: "248289761001"
  ci:
    federatedCredentials:
      main:
        issuer: https://ci.example.org
        subject: repo:org/images:ref:refs/heads/main
        audience: loggia
        caCert: |
          @CA@
      offline:
        issuer: https://offline.example.org
        subject: builder
        jwks: '@JWKS@'
  retired:
    disabled: true
roles:
  Cleaner:
    description: Deletes old versions
    actions: [Microsoft.Compute/galleries/*]
    notActions: [Microsoft.Compute/galleries/share/action]
    dataActions: [Microsoft.Compute/*]
    notDataActions: [Microsoft.Compute/disks/download/action]
    morePermissions:
      - actions: ['*/read']
    assignableScopes: [prod, 'resourceGroup:images', 'subscription:staging']
galleries:
  partners:
    location: north
    sharing:
      subscriptions: [staging]
      tenants: [research]
  prod:
    resourceGroup: images
    location: south
    description: Production images
    maxStale: 1h30m
    softDelete: true
    softDeleteDays: 30
    tags:
      release: "1.10"
    images:
      debian:
        retention:
          keep: 3
          maxVersions: 20
          maxAge: 365d
          keepUsed: 30d
          keepReleased:
            stable: 365d
        channels:
          stable:
            requiredKey: |
              -----BEGIN PUBLIC KEY-----
              MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEQM1TYqSfPZhYmKaHkbK2xC/PPbF3
              eal9opG2q5L3XrXMOT7Mc+f+SH3LyGuiZKa+obfRxp02950aLDrkhDzjlA==
              -----END PUBLIC KEY-----
            requiredChannel: testing
          testing:
            assignments:
              ci: [Channel Promoter]
        assignments:
          bob: [Reader]
          ci: [Cleaner, Image Publisher]
      ubuntu:
        mirror:
          url: https://images.example.org/*/ubuntu.tar
          checksums: https://images.example.org/*/SHA256SUMS
          member: disk.raw
          interval: 1d
          location: south
          keyring: |
            @KEYRING@
      windows:
        location: north
        description: |-
          Two
          lines
        osType: Windows
        endOfLife: "2099-01-31"
        eula: Terms
        privacyStatementUri: https://example.org/privacy
        releaseNoteUri: https://example.org/notes
        tags:
          os: windows
        osState: Specialized
        generation: V1
        architecture: Arm64
        publisher: example
        offer: server
        sku: "2025"
        features:
          DiskControllerTypes: SCSI, NVMe
          SecurityType: TrustedLaunch
        featuresStartAt:
          DiskControllerTypes: 2.0.0
        allowUpdateImage: true
        recommended:
          vCPUs:
            min: 0
            max: 8
          memory:
            min: 4
            max: 64
        disallowedDiskTypes: [Standard_LRS]
        purchasePlan:
          name: plan
          publisher: example
          product: server
        defaultRegions: [south=2, north=1=Premium_LRS]
        defaultEncryptionSet: images/vault
        requireEncryption: true
        locks:
          frozen:
            level: ReadOnly
            notes: Audited
    applications:
      agent:
        description: Monitoring agent
        eula: Terms
        customActions:
          - name: restart
            script: systemctl restart agent
            description: Restarts it
            parameters:
              - name: config
                type: ConfigurationDataBlob
                required: true
                defaultValue: none
                description: A file
        retention:
          maxVersions: 5
        channels:
          stable: {}
    feeds:
      golden:
        images: [debian, windows]
        gzip: true
  public:
    location: north
    sharing:
      community:
        publisherUri: https://example.org
        publisherContact: images@example.org
        eula: https://example.org/terms
        publicNamePrefix: example
    feeds:
      open:
        anonymous: true
assignments:
  admins: [Reader]
locks:
  all: {}
clusterAssignments:
  alice@example.org: [Owner]
