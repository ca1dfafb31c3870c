# A gallery's life with the azure.azcollection modules, which do not support sharing. playbooks.py runs it tag by tag.
- hosts: localhost
  gather_facts: false
  collections: [azure.azcollection]
  tasks:
    - tags: create
      block:
        - name: snapshot
          azure_rm_snapshot:
            resource_group: rg-base
            name: copy
            location: north
            creation_data: {create_option: Copy, source_id: "{{ lookup('env', 'STORY_SNAPSHOT') }}"}
        - name: gallery
          azure_rm_gallery: &gallery {resource_group: rg-base, name: gal_ansible, description: one}
        - name: image
          azure_rm_galleryimage: &image
            resource_group: rg-base
            gallery_name: gal_ansible
            name: debian
            os_type: linux
            os_state: generalized
            hypervgeneration: V2
            identifier: {publisher: p, offer: o, sku: s}
            end_of_life_date: "2099-01-01T00:00:00+00:00"
            features: [{name: SecurityType, value: TrustedLaunch}]
        - name: version
          azure_rm_galleryimageversion: &version
            resource_group: rg-base
            gallery_name: gal_ansible
            gallery_image_name: debian
            name: 1.0.0
            storage_profile: {os_disk: {source: {resource_group: rg-base, name: copy}}}
            publishing_profile:
              end_of_life_date: "2099-01-01t00:00:00+00:00"
              replica_count: 1
              storage_account_type: Standard_LRS
              target_regions:
                - {name: north, regional_replica_count: 2}
                - {name: east, regional_replica_count: 1, storage_account_type: Standard_LRS}

    - tags: update
      block:
        - name: gallery
          azure_rm_gallery: {<<: *gallery, description: two, tags: {a: b}}
        - name: image
          azure_rm_galleryimage: {<<: *image, description: two, recommended: {memory: {min: 1, max: 8}}}
        - name: version
          azure_rm_galleryimageversion:
            <<: *version
            tags: {a: b}
            publishing_profile:
              exclude_from_latest: true
              target_regions:
                - {name: north, regional_replica_count: 1}
                - {name: east, regional_replica_count: 1}
                - {name: south, regional_replica_count: 1}

    - tags: read
      block:
        - name: galleries
          azure_rm_gallery_info: {resource_group: rg-base, name: gal_ansible}
          register: got
          failed_when: ([got.galleries] | flatten) | map(attribute='tags') | list != [dict(a='b')]
        - name: images
          azure_rm_galleryimage_info: {resource_group: rg-base, gallery_name: gal_ansible}
          register: got
          failed_when: got.images | map(attribute='name') | list != ['debian']
        - name: versions
          azure_rm_galleryimageversion_info: {resource_group: rg-base, gallery_name: gal_ansible, gallery_image_name: debian}
          register: got
          failed_when: got.versions | map(attribute='tags') | list != [dict(a='b')]

    - tags: delete
      block:
        - name: version
          azure_rm_galleryimageversion: {<<: *version, state: absent}
        - name: image
          azure_rm_galleryimage: {<<: *image, state: absent}
        - name: gallery
          azure_rm_gallery: {<<: *gallery, state: absent}
