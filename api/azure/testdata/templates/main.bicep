// Compile with: scripts/bicep.sh build api/azure/testdata/templates/main.bicep
type imageType = {
  @minLength(2)
  name: string
  os: ('Linux' | 'Windows')?
}

param name string
param images imageType[]
param reader string?
param lock { level: string, notes: string? }?
param tags object?
param location string = resourceGroup().location

func label(text string) string => toUpper(text)

resource base 'Microsoft.Compute/snapshots@2023-04-02' existing = {
  name: 'base'
}

resource gallery 'Microsoft.Compute/galleries@2023-07-03' = {
  name: name
  location: location
  tags: { ...(tags ?? {}), label: label(name) }
  properties: { description: base.location }

  resource agent 'applications' = {
    name: 'agent'
    location: location
    properties: { supportedOSType: 'Linux' }
  }
}

@batchSize(1)
module definitions 'image.bicep' = [for (image, i) in images: {
  name: '${uniqueString(deployment().name)}-${i}'
  params: { galleryName: gallery.name, name: image.name, os: image.?os, location: i == 0 ? location : gallery.location, sourceId: base.id }
}]

resource assignment 'Microsoft.Authorization/roleAssignments@2022-04-01' = if (!empty(reader)) {
  name: guid(gallery.id, reader!)
  scope: gallery
  properties: {
    principalId: reader!
    roleDefinitionId: subscriptionResourceId('Microsoft.Authorization/roleDefinitions', 'acdd72a7-3385-48ef-bd42-f606fba81ae7')
  }
}

resource guard 'Microsoft.Authorization/locks@2020-05-01' = if (lock != null) {
  name: 'guard'
  scope: gallery
  properties: { level: lock!.level, notes: lock.?notes }
  dependsOn: [definitions, assignment, gallery::agent]
}

output uniqueName string = gallery.properties.identifier.uniqueName
output states array = [for i in range(0, length(images)): definitions[i].outputs.state]
