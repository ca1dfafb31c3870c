param galleryName string
param name string
param os string = 'Linux'
param location string
param sourceId string

resource gallery 'Microsoft.Compute/galleries@2023-07-03' existing = {
  name: galleryName
}

resource image 'Microsoft.Compute/galleries/images@2023-07-03' = {
  parent: gallery
  name: name
  location: location
  properties: { description: gallery.properties.identifier.uniqueName, osType: os, osState: 'Generalized', identifier: { publisher: 'p', offer: name, sku: 's' } }
}

resource version 'Microsoft.Compute/galleries/images/versions@2023-07-03' = {
  parent: image
  name: '2022.06.08'
  location: location
  properties: {
    publishingProfile: { targetRegions: [for region in [location]: { name: region }] }
    storageProfile: { osDiskImage: { source: { id: sourceId } } }
  }
}

output state string = '${image.properties.osType} ${version.properties.provisioningState}'
